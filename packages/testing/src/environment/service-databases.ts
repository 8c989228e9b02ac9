/** The databases of a service under `environment()`: which it may use, and how its connections and its own PGlite survive a reset. */
import { ConfigError, watchMethod } from '@sendonce/foundation';
import type { Client, Pool } from 'pg';
import { Databases } from '../databases.ts';
import { loadPg, type PoolClass } from '../pg.ts';
import { isOnDisk, type PGliteLike } from '../pglite-database.ts';

interface Address {
  readonly host?: string;
  readonly port?: number;
  readonly database?: string | undefined;
}

/** What `environment()` has set up, for the advice of an error. */
export interface SetUp {
  readonly hasPostgres: boolean;
  /** The names of the variables that it has set. */
  readonly variables: readonly string[];
}

const ignore = (): void => {};

export class ServiceDatabases {
  readonly #databases: Databases;
  readonly #inProcess = new Map<PGliteLike, Databases>();
  readonly #watchEnds: (() => void)[] = [];

  constructor(databases: Databases) {
    this.#databases = databases;
  }

  /**
   * The bed cuts a service's connections: those with a transaction at a reset, and all when it closes. Without a listener, each cut would be
   * an uncaught error. The pools are not ended, since the service's own shutdown may follow, and `pg` throws at a second `end`.
   *
   * If a service's pool or connection comes from a second copy of `pg`, closing the bed can raise an uncaught error. Give it an `error`
   * listener, as production needs too.
   */
  watchConnections(): void {
    if (this.#watchEnds.length > 0) return;
    const pg = loadPg();
    const seen = new WeakSet<Pool>();
    const isOwn = (address: Address): boolean => this.#addresses.some(({ database }) => database === address.database);
    this.#watchEnds.push(
      watchMethod(Object.getPrototypeOf(pg.Pool.prototype), 'connect', (connect, pool: Pool & PoolClass, args) => {
        if (!seen.has(pool) && isOwn(new pool.Client(pool.options))) pool.on('error', ignore);
        seen.add(pool);
        return connect.apply(pool, args);
      }),
      watchMethod(pg.Client.prototype, 'connect', (connect, connection: Client, args) =>
        connect.apply(isOwn(connection) ? connection.on('error', ignore) : connection, args),
      ),
    );
  }

  /** @throws {ConfigError} without connecting, if `postgres` is a pool or a PGlite that may be a developer's. */
  check(postgres: object, setUp: SetUp): void {
    if (!('connect' in postgres) && isOnDisk(postgres as PGliteLike)) {
      const message =
        "The service's PGlite has a dataDir, whose rows a test would change or delete. In tests, create it without one, or with 'memory://'.";
      throw new ConfigError(message, ['postgres']);
    }
    const { Client, options } = postgres as Partial<PoolClass>;
    const address: Address | null = typeof Client === 'function' ? new Client(options) : null;
    if (address !== null && !this.#addresses.some((each) => isSame(each, address))) throw refusal(address, setUp);
  }

  /**
   * Prepares for a client on `postgres`.
   *
   * If `postgres` is a user's own wrapper of a pool, this must connect to ask for the database's name before it can refuse it.
   * @throws {ConfigError} as {@link check} does.
   */
  async admit(postgres: object, setUp: SetUp): Promise<void> {
    this.check(postgres, setUp);
    if (!('connect' in postgres) && !this.#databases.all.includes(postgres)) return this.#adopt(postgres as PGliteLike);
    await this.#databases.admit(postgres);
  }

  /** The names are random, so no other server has one of them. */
  get names(): string[] {
    return this.#addresses.flatMap(({ database }) => database ?? []);
  }

  async reset(): Promise<void> {
    for (const [db, databases] of this.#inProcess) {
      if (db.closed) this.#inProcess.delete(db);
      else await databases.reset();
    }
  }

  async scheduleAgain(): Promise<void> {
    for (const databases of [this.#databases, ...this.#inProcess.values()]) await databases.scheduleAgain();
  }

  close(): void {
    for (const end of this.#watchEnds.splice(0)) end();
  }

  get #addresses(): Address[] {
    const pools = this.#databases.all.filter((each): each is PoolClass => 'Client' in each);
    return pools.map(({ Client, options }) => new Client(options));
  }

  /** The service closes its PGlite itself, so each has a `Databases` that is never closed. */
  async #adopt(db: PGliteLike): Promise<void> {
    if (this.#inProcess.has(db)) return;
    const databases = new Databases(undefined);
    databases.adopt(db);
    await databases.recordBaselines();
    this.#inProcess.set(db, databases);
  }
}

function isSame(a: Address, b: Address): boolean {
  const [hostA, hostB] = [a, b].map(({ host }) => (host === 'localhost' ? '127.0.0.1' : host));
  return a.database === b.database && hostA === hostB && a.port === b.port;
}

function refusal({ host, port, database }: Address, { hasPostgres, variables }: SetUp): ConfigError {
  const advice = hasPostgres
    ? `Import the service only after environment() has resolved, and let no .env file override variables. It has set ${variables.join(', ')}. If the service reads others, pass them to environment(), as in { aliases: { DB_HOST: 'PGHOST', DB_PORT: 'PGPORT', DB_USER: 'PGUSER', DB_PASSWORD: 'PGPASSWORD', DB_NAME: 'PGDATABASE' } }.`
    : 'Remove postgres: false from the options of environment().';
  const message = `postgres leads to the database "${database}" at ${host}:${port}, which this test bed has not created. ${advice}`;
  return new ConfigError(message, ['postgres']);
}
