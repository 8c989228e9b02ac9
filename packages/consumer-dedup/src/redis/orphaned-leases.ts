import { nameOf } from '../legacy/legacy-name.ts';
import { isReply } from './client-errors.ts';

// An orphaned lease is one that Redis holds for this process although no handler uses it. It arises when a claim fails after Redis has run
// the script, for example because the response is lost, or when a release fails. The message is then retried, and its new claim would wait
// for the process's own lease to expire.
//
// To avoid that wait, the keys of each failed request are remembered with a function that releases them, and the next claim of such a key
// calls that function first. The release names the ID or fence of the orphaned claim, so it cannot affect another claim, however late it is
// sent.

type Keys = readonly { readonly key: Buffer }[];
type Release = () => Promise<unknown>;

/** The most keys that are remembered. Beyond that the oldest are forgotten, and their leases are left to expire. */
const maxKeys = 10_000;

const entryOf = (namespace: string, key: Buffer): string => `${namespace}\0${nameOf(key)}`;

export class OrphanedLeases {
  readonly #releases = new Map<string, Release>();

  get isEmpty(): boolean {
    return this.#releases.size === 0;
  }

  add(namespace: string, keys: Keys, release: Release): void {
    for (const { key } of keys) this.#releases.set(entryOf(namespace, key), release);
    for (const oldest of this.#releases.keys()) {
      if (this.#releases.size <= maxKeys) return;
      this.#releases.delete(oldest);
    }
  }

  /** Releases the orphaned leases of these keys. If Redis cannot be reached, it rejects and remembers the leases for the next call. */
  async release(namespace: string, keys: Keys): Promise<void> {
    const due = new Set(keys.flatMap(({ key }) => this.#releases.get(entryOf(namespace, key)) ?? []));
    if (due.size === 0) return;
    await Promise.all(Array.from(due, (release) => release().catch(unlessRefused)));
    for (const [entry, release] of this.#releases) if (due.has(release)) this.#releases.delete(entry);
  }
}

/**
 * Rethrows a connection error, but ignores an error reply from Redis. Redis might refuse the same release every time. Each claim of the
 * keys first retries that release, so rethrowing the refusal would make every such claim fail.
 */
function unlessRefused(error: unknown): void {
  if (!isReply(error)) throw error;
}
