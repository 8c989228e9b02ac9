// Searches Redis for keys that earlier releases wrote.
//
// Redis has no ordered index, so a search of one namespace scans the names of all keys on the server. Its result is therefore saved in a
// marker key. A namespace without such keys is not searched again while its consumers run, since they keep renewing the marker.

import { legacyNameNote } from '../legacy/legacy-name.ts';
import type { LegacyKeysQuery } from '../model/store.ts';
import { keyHead, leaseHead, primariesOf, type RedisClient } from './client.ts';

/** The marker of a namespace without old keys outlasts this long a time without events, in addition to the retention period. */
const quietMs = 30 * 86_400_000;
/** The COUNT of each SCAN. At this size, one SCAN keeps the server busy for about a millisecond. */
const scanCount = 1_000;
/** The hash of the claim script of the only release that wrote format 1. */
const format1ClaimSha = '9d1a5efdc6dbcecc349d5e9d806a1c5ede213cac';

export class LegacyKeySearch {
  readonly #client: RedisClient;
  readonly #prefix: string;

  constructor(client: RedisClient, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
  }

  /**
   * Records that an application without an ioredis `keyPrefix` owns this namespace. An application with a `keyPrefix` then does not mistake
   * these keys for ones that it once wrote without its prefix.
   */
  register(query: LegacyKeysQuery): Promise<void> {
    return this.#mark('owner', query);
  }

  /** Records that the namespace gets keys without a prefix. The record outlasts those keys. */
  noteUnscoped(query: LegacyKeysQuery): Promise<void> {
    return this.#mark('unscoped', query);
  }

  async #mark(kind: string, { namespace, retentionMs }: LegacyKeysQuery): Promise<void> {
    await this.#client.callBuffer('set', this.#marker(kind, namespace), '', 'PX', 2 * retentionMs + 60_000);
  }

  /**
   * Reports whether the namespace has format 1 keys, which have no scope prefix.
   *
   * The result is cached in the marker key `format1`, or in `format1-unused` if the format 1 release has never used the server. So keys that
   * it has stored after a search, as during a rollback, make the search run again.
   */
  async format1(query: LegacyKeysQuery, scopedKey: string): Promise<boolean> {
    const has = async (kind: string): Promise<boolean> =>
      (await this.#client.callBuffer('get', this.#marker(kind, query.namespace))) !== null;
    if (await has('unscoped')) return true;
    const kind = (await has('format1')) || (await this.#mayHaveRunFormat1()) ? 'format1' : 'format1-unused';
    const scoped = new RegExp(scopedKey);
    return this.#remembered(kind, query, () => this.#search(query, this.#prefix, (key) => !scoped.test(key)));
  }

  /**
   * Whether the format 1 release may have claimed a key on one of the servers. Redis caches a script from its first call until a restart,
   * so this looks for that release's claim script. If a server refuses the command, as for a restricted user, the result is true.
   */
  async #mayHaveRunFormat1(): Promise<boolean> {
    const mayHaveScript = (node: RedisClient): Promise<boolean> =>
      node.callBuffer('script', 'EXISTS', format1ClaimSha).then(
        (reply) => String(reply) !== '0',
        () => true,
      );
    return (await Promise.all(this.#nodes.map(mayHaveScript))).includes(true);
  }

  get #nodes(): readonly RedisClient[] {
    return primariesOf(this.#client) as readonly RedisClient[];
  }

  /**
   * Whether this application seems to have stored keys of the namespace without ioredis's `keyPrefix`, as earlier releases did with ioredis
   * before 5.9. `bare` is the store's own prefix, with which the names of such keys begin.
   */
  unprefixed(query: LegacyKeysQuery, bare: string): Promise<boolean> {
    return this.#remembered('unprefixed', query, async () => {
      const owner = await this.#client
        .callBuffer('get', this.#marker('owner', query.namespace, bare))
        .catch((error: unknown) => {
          // A Redis user that may not read unprefixed keys cannot have written any. So report that another application owns those keys.
          if (error instanceof Error && error.message.startsWith('NOPERM')) return 'another user';
          throw error;
        });
      return owner === null && this.#search(query, bare, () => true);
    });
  }

  /** Whether Redis has a key of this namespace, or with `null` any name with the store's prefix. Proving that it has none takes a full scan. */
  async hasNames(namespace: string | null): Promise<boolean> {
    const head = namespace === null ? this.#prefix : keyHead(this.#prefix, namespace);
    for await (const names of this.#scan(head)) if (names.length > 0) return true;
    return false;
  }

  /** A marker that says `present` expires with the keys that were found, so the search then runs again. */
  async #remembered(kind: string, query: LegacyKeysQuery, search: () => Promise<boolean>): Promise<boolean> {
    const marker = this.#marker(kind, query.namespace);
    const known = String(await this.#client.callBuffer('get', marker));
    if (known === 'present') return true;
    const isFound = known !== 'absent' && (await search());
    const keepMs = query.retentionMs + (isFound ? 0 : quietMs);
    await this.#client.callBuffer('set', marker, isFound ? 'present' : 'absent', 'PX', keepMs);
    return isFound;
  }

  async #search(
    { namespace, signal }: LegacyKeysQuery,
    prefix: string,
    isOld: (key: string) => boolean,
  ): Promise<boolean> {
    const head = keyHead(prefix, namespace);
    for await (const names of this.#scan(head, signal)) {
      const old = names.filter((name) => isOld(name.toString('latin1', Buffer.byteLength(head))));
      if (await this.#hasOriginal(prefix, old)) return true;
    }
    return false;
  }

  /** Yields the names that begin with `head`. */
  async *#scan(head: string, signal?: AbortSignal): AsyncGenerator<readonly Buffer[]> {
    const pattern = `${head.replace(/[\\*?[\]]/g, '\\$&')}*`;
    for (const node of this.#nodes) {
      let cursor = '0';
      do {
        signal?.throwIfAborted();
        const reply = await node.callBuffer('scan', cursor, 'MATCH', pattern, 'COUNT', scanCount);
        const [next, names] = reply as [Buffer, Buffer[]];
        cursor = next.toString();
        yield names;
      } while (cursor !== '0');
    }
  }

  /**
   * Whether any of these keys is an event's own, as opposed to the claim of a legacy name, which has `legacyNameNote`. For a key under a shared lease,
   * the note is in the lease record.
   */
  async #hasOriginal(prefix: string, names: readonly Buffer[]): Promise<boolean> {
    const read = async (keys: readonly (Buffer | string)[]): Promise<Buffer[]> =>
      (await Promise.all(keys.map((key) => this.#client.callBuffer('get', key)))).filter(Buffer.isBuffer);
    const isShared = (value: Buffer): boolean => value.toString('latin1', 0, 1) === 'S';
    const values = await read(names);
    const ids = new Set(values.filter(isShared).map((value) => value.toString('latin1', 2)));
    const leases = await read(Array.from(ids, (id) => leaseHead(prefix) + id));
    return [...values, ...leases].some((value) => !isShared(value) && !value.includes(`"${legacyNameNote}"]\n`));
  }

  /**
   * Returns the name of a marker key. It has the same prefix as the shared leases, but cannot collide with one, because a lease's ID has no
   * colon.
   */
  #marker(kind: string, namespace: string, prefix = this.#prefix): string {
    return `${leaseHead(prefix)}${kind}:${namespace}`;
  }
}
