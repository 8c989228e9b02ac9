import { nameOf } from '../legacy/alias.ts';

// When a claim or a release fails, Redis may hold leases that no handler uses. The next claim of such a key would wait
// until its lease expires, so it first releases the lease. A release names its claim's ID or fence, and so cannot
// affect another claim, however late it is sent.

type Keys = readonly { readonly key: Buffer }[];
type Release = () => Promise<unknown>;

/** Beyond this many keys the oldest are forgotten, and their leases expire by themselves. */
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

  /** Releases the orphaned leases of these keys. Rejects if Redis cannot be reached, and then keeps them for the next call. */
  async release(namespace: string, keys: Keys): Promise<void> {
    const due = new Set(keys.flatMap(({ key }) => this.#releases.get(entryOf(namespace, key)) ?? []));
    if (due.size === 0) return;
    await Promise.all(Array.from(due, (release) => release().catch(unlessRefused)));
    for (const [entry, release] of this.#releases) if (due.has(release)) this.#releases.delete(entry);
  }
}

/** Redis may refuse a release every time, which must not block the keys. */
function unlessRefused(error: unknown): void {
  if (!(error instanceof Error) || error.name !== 'ReplyError') throw error;
}
