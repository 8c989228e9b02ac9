import { platformRuntime } from '@sendonce/foundation';
import type { Client, Pool, PoolClient } from 'pg';

/** Work that keeps the pool full for longer than this belongs to the suite, or cannot be ended. */
const maxRounds = 10;
const pollMs = 5;

/** Follows the connections of a test database's pool, so that none carries anything from one test into the next. */
export class LentConnections {
  readonly #pool: Pool;
  readonly #open = new Set<PoolClient>();
  /** The connections that were taken from the pool since {@link keep}, and are not back. */
  readonly #lent = new Set<PoolClient>();
  /** The connections that were lent at {@link keep}, and are not back. */
  #kept = new Set<PoolClient>();
  /** Those of `#lent` that were lent when the running reset began. */
  #leftOver = new Set<PoolClient>();

  constructor(pool: Pool) {
    this.#pool = pool;
    // A reset cuts connections, and an error event without a listener would end the process.
    pool.on('error', () => {});
    pool.on('connect', (client) => this.#open.add(client.on('error', () => {})));
    pool.on('acquire', (client) => this.#lent.add(client));
    pool.on('release', (_error, client) => [this.#lent, this.#kept, this.#leftOver].map((each) => each.delete(client)));
    pool.on('remove', (client) => this.#open.delete(client));
  }

  /** Leaves the connections that are lent now with their holders, such as a listener that the suite has started, and closes the others. */
  keep(): Promise<void> {
    this.#kept = new Set(this.#lent);
    this.#lent.clear();
    return this.#discard([]);
  }

  /**
   * Closes all other connections, and with them their settings, temporary tables and advisory locks. The pool opens new ones. A connection
   * that is lent during `endTransactions` is spared, since healthy work of the suite may be using it.
   */
  async replaceAfter(endTransactions: () => Promise<unknown>): Promise<void> {
    const pool = this.#pool;
    // Callers that wait for a full pool get the freed connections, and what they run there is left over too.
    for (let round = 1; round <= maxRounds; round++) {
      while (this.#busyCount > this.#lent.size) await new Promise<void>((end) => platformRuntime.schedule(pollMs, end));
      this.#leftOver = new Set(this.#lent);
      await endTransactions();
      if (pool.ending) return;
      // A statement that has begun meanwhile goes on without its connection, so it needs another round.
      const hadLeftovers = this.#leftOver.size > 0;
      await this.#discard(this.#leftOver);
      if (!hadLeftovers && this.#busyCount + pool.waitingCount === 0) return;
    }
  }

  /** Closes the idle connections, and `lent`. */
  async #discard(lent: Iterable<PoolClient>): Promise<void> {
    const idle = await Promise.all(Array.from({ length: this.#pool.idleCount }, () => this.#pool.connect()));
    await Promise.all([...idle, ...lent].map(discard));
  }

  /** The number of connections that tests hold, or that are being opened for them. */
  get #busyCount(): number {
    return this.#pool.totalCount - this.#pool.idleCount - this.#kept.size;
  }

  async close(): Promise<void> {
    const ends = Array.from(this.#open, end);
    // Kysely's `destroy` has already ended the pool. It is not awaited, since it would wait for a connection that was never released.
    if (!this.#pool.ending) void this.#pool.end();
    await Promise.all(ends);
  }
}

function discard(client: PoolClient): Promise<void> {
  const ended = end(client);
  client.release(true);
  // Its holder may still release it, and pg throws on a second release.
  client.release = () => {};
  return ended;
}

const end = (client: PoolClient): Promise<void> => (client as PoolClient & Client).end();
