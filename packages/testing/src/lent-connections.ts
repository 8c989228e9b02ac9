import type { Client, Pool, PoolClient } from 'pg';

/** Follows the connections of a test database's pool, so that none carries anything from one test into the next. */
export class LentConnections {
  readonly #pool: Pool;
  readonly #open = new Set<PoolClient>();
  /** The connections that were taken from the pool since {@link keep}, and are not back. */
  readonly #lent = new Set<PoolClient>();

  constructor(pool: Pool) {
    this.#pool = pool;
    // A reset cuts connections, and an error event without a listener would end the process.
    pool.on('error', () => {});
    pool.on('connect', (client) => this.#open.add(client.on('error', () => {})));
    pool.on('acquire', (client) => this.#lent.add(client));
    pool.on('release', (_error, client) => this.#lent.delete(client));
    pool.on('remove', (client) => this.#open.delete(client));
  }

  /** Leaves the connections that are lent now with their holders, such as a listener that the suite has started. */
  keep(): void {
    this.#lent.clear();
  }

  /** Closes all other connections, and with them their settings, temporary tables and advisory locks. The pool opens new ones. */
  async replaceAll(): Promise<void> {
    const pool = this.#pool;
    if (pool.ending) return;
    await Promise.all(Array.from({ length: pool.idleCount }, () => pool.connect()));
    const clients = [...this.#lent];
    const ends = clients.map(end);
    for (const client of clients) {
      client.release(true);
      // Its holder may still release it, and pg throws on a second release.
      client.release = () => {};
    }
    this.#lent.clear();
    await Promise.all(ends);
  }

  async close(): Promise<void> {
    const ends = Array.from(this.#open, end);
    // Kysely's `destroy` has already ended the pool. It is not awaited, since it would wait for a connection that was never released.
    if (!this.#pool.ending) void this.#pool.end();
    await Promise.all(ends);
  }
}

const end = (client: PoolClient): Promise<void> => (client as PoolClient & Client).end();
