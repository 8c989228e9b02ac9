// Searches Redis for keys that earlier releases wrote.
//
// Redis has no ordered index, so a search of one namespace scans the names of all keys on the server. To do that only once, a complete scan
// leaves a census: the list of the namespaces that had names in the earlier form. A namespace that is not in the census, such as a new
// group's, is then searched with a single SCAN on each node. The census is dropped when the format 1 release has used the server, and is
// ignored by a namespace that has had `scope: 'namespace'`. Only GET and SET touch it, which a restricted user may already run.

import type { LegacyKeysAnswer, LegacyKeysQuery } from '../model/store.ts';
import { aliasNote } from './alias.ts';

type Presence = LegacyKeysAnswer['keys'];

interface RedisClient {
  callBuffer(command: string, ...args: (string | number | Buffer)[]): Promise<unknown>;
  nodes?(role: 'master'): readonly object[];
}

/** The functions that give the prefixes of the store's Redis names: `keyHead` for deduplication keys, and `leaseHead` for all others. */
interface Heads {
  keyHead(prefix: string, namespace: string): string;
  leaseHead(prefix: string): string;
}

interface Search {
  /** The prefix of the names to search. */
  readonly prefix: string;
  /** The name of the census for this kind of search, or `null` if keys may have been added since. */
  readonly census: string | null;
  isCandidate(key: string): boolean;
}

/** Namespaces with different retentions share a census, so it is kept for this long beyond the next search of the one that renews it. */
const censusMarginMs = 30 * 86_400_000;
/** The COUNT of each SCAN. At this size, one SCAN keeps the server busy for about a millisecond. */
const scanCount = 1_000;
/** The hash of the claim script of the only release that wrote format 1. */
const format1ClaimSha = '9d1a5efdc6dbcecc349d5e9d806a1c5ede213cac';

/** Runs the searches, and saves each result in a marker key, where all consumers reuse it for one retention period. */
export class LegacyKeySearch {
  readonly #client: RedisClient;
  readonly #prefix: string;
  readonly #heads: Heads;

  constructor(client: RedisClient, prefix: string, heads: Heads) {
    this.#heads = heads;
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

  /** Records that the namespace gets keys without a prefix, of which an earlier census knows nothing. */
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
  async format1(query: LegacyKeysQuery, scopedKey: string): Promise<Presence> {
    const scoped = new RegExp(scopedKey);
    const isSuspect =
      (await this.#client.callBuffer('get', this.#marker('format1', query.namespace))) !== null ||
      (await this.#mayHaveRunFormat1());
    return this.#remembered(isSuspect ? 'format1' : 'format1-unused', query, async () => {
      const census = this.#marker('census', scopedKey);
      if (isSuspect) await this.#client.callBuffer('set', census, '', 'PX', 1, 'XX');
      const isStale =
        isSuspect || (await this.#client.callBuffer('get', this.#marker('unscoped', query.namespace))) !== null;
      const isCandidate = (key: string): boolean => !scoped.test(key);
      return this.#search(query, { prefix: this.#prefix, census: isStale ? null : census, isCandidate });
    });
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
    return (this.#client.nodes?.('master') as readonly RedisClient[] | undefined) ?? [this.#client];
  }

  /**
   * Whether this application seems to have stored keys of the namespace without ioredis's `keyPrefix`, as earlier releases did with ioredis
   * before 5.9. `bare` is the store's own prefix, with which the names of such keys begin.
   */
  async unprefixed(query: LegacyKeysQuery, bare: string): Promise<boolean> {
    const presence = await this.#remembered('unprefixed', query, async () => {
      const owner = await this.#client
        .callBuffer('get', this.#marker('owner', query.namespace, bare))
        .catch((error: unknown) => {
          // A Redis user that may not read unprefixed keys cannot have written any. So report that another application owns those keys.
          if (error instanceof Error && error.message.startsWith('NOPERM')) return 'another user';
          throw error;
        });
      if (owner !== null) return 'absent';
      const search = { prefix: bare, census: this.#marker('census', 'unprefixed'), isCandidate: () => true };
      return this.#search(query, search);
    });
    return presence === 'present';
  }

  /** Whether Redis has a key of this namespace, or with `null` any name with the store's prefix. Proving that it has none takes a full scan. */
  async hasNames(namespace: string | null): Promise<boolean> {
    const head = namespace === null ? this.#prefix : this.#heads.keyHead(this.#prefix, namespace);
    for await (const names of this.#scan(head, true)) if (names.length > 0) return true;
    return false;
  }

  async #remembered(kind: string, query: LegacyKeysQuery, search: () => Promise<Presence>): Promise<Presence> {
    const marker = this.#marker(kind, query.namespace);
    const known = String(await this.#client.callBuffer('get', marker));
    if (known === 'present' || known === 'absent') return known;
    const presence = await search();
    await this.#client.callBuffer('set', marker, presence, 'PX', query.retentionMs);
    return presence;
  }

  async #search(
    { namespace, retentionMs, signal }: LegacyKeysQuery,
    { prefix, census, isCandidate }: Search,
  ): Promise<Presence> {
    // A namespace is identified by the head of its keys' names. Latin-1 has one character for each byte.
    const ownHead = Buffer.from(this.#heads.keyHead(prefix, namespace)).toString('latin1');
    const prefixBytes = Buffer.byteLength(prefix);
    const saved = census === null ? '' : String((await this.#client.callBuffer('get', census)) ?? '');
    const isCleared = saved !== '' && !(JSON.parse(saved) as string[]).includes(ownHead);
    const listed = new Set<string>();
    for await (const names of this.#scan(prefix, !isCleared, signal)) {
      const candidates: Buffer[] = [];
      for (const name of names) {
        const head = name.toString('latin1', 0, name.indexOf(0, prefixBytes) + 1);
        if (!isCandidate(name.toString('latin1', head.length))) continue;
        if (head === ownHead) candidates.push(name);
        else listed.add(head);
      }
      if (await this.#hasOriginal(prefix, candidates)) return 'present';
    }
    if (census === null) return 'absent';
    const keepMs = retentionMs + censusMarginMs;
    if (isCleared) await this.#client.callBuffer('set', census, saved, 'PX', keepMs, 'XX');
    else await this.#client.callBuffer('set', census, JSON.stringify([...listed]), 'PX', keepMs);
    return 'absent';
  }

  /** Yields the names that begin with `prefix`: all of them if `isComplete`, or else those of each node's first response. */
  async *#scan(prefix: string, isComplete: boolean, signal?: AbortSignal): AsyncGenerator<readonly Buffer[]> {
    const pattern = `${prefix.replace(/[\\*?[\]]/g, '\\$&')}*`;
    for (const node of this.#nodes) {
      let cursor = '0';
      do {
        signal?.throwIfAborted();
        const reply = await node.callBuffer('scan', cursor, 'MATCH', pattern, 'COUNT', scanCount);
        const [next, names] = reply as [Buffer, Buffer[]];
        cursor = next.toString();
        yield names;
      } while (isComplete && cursor !== '0');
    }
  }

  /**
   * Whether any of these keys is an event's own, as opposed to the claim of an alias, which has `aliasNote`. For a key under a shared lease,
   * the note is in the lease record.
   */
  async #hasOriginal(prefix: string, names: readonly Buffer[]): Promise<boolean> {
    const read = async (keys: readonly (Buffer | string)[]): Promise<Buffer[]> =>
      (await Promise.all(keys.map((key) => this.#client.callBuffer('get', key)))).filter(Buffer.isBuffer);
    const isShared = (value: Buffer): boolean => value.toString('latin1', 0, 1) === 'S';
    const values = await read(names);
    const ids = new Set(values.filter(isShared).map((value) => value.toString('latin1', 2)));
    const leases = await read(Array.from(ids, (id) => this.#heads.leaseHead(prefix) + id));
    return [...values, ...leases].some((value) => !isShared(value) && !value.includes(`"${aliasNote}"]\n`));
  }

  /**
   * Returns the name of a marker key. It has the same prefix as the shared leases, but cannot collide with one, because a lease's ID has no
   * colon.
   */
  #marker(kind: string, namespace: string, prefix = this.#prefix): string {
    return `${this.#heads.leaseHead(prefix)}${kind}:${namespace}`;
  }
}
