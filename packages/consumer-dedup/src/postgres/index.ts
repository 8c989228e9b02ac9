import {
  type ClientOf,
  PGliteDatabase,
  type PGliteDatabaseLike,
  type PGliteTransaction,
  type PostgresPool,
} from '@sendonce/postgres';
import { fail } from '../model/option-values.ts';
import { databaseOfPool } from './open-transactions.ts';
import { DatabaseStore, type PostgresStore, type PostgresStoreOptions } from './store.ts';

export type {
  ClientOf,
  IsolationLevel,
  PGliteDatabaseLike,
  PGliteTransaction,
  PostgresClient,
  PostgresPool,
} from '@sendonce/postgres';
export type { PostgresStore, PostgresStoreOptions, SchemaStatus } from './store.ts';

/** The options that only `postgresStore` has. */
export interface PostgresPoolOptions {
  /**
   * How many of the pool's connections the handlers' transactions leave free for other queries.
   *
   * By default that is 2 of 10, and none in a pool of one. Events wait for a connection without a timeout. Stores on one pool share the
   * limit, and the largest reserve applies.
   * @defaultValue a fifth of the pool's `max`, rounded up
   */
  readonly reservedConnections?: number | undefined;
}

/**
 * Stores keys in PostgreSQL 13 or later, in the same transaction as the effect. `pool` is a `pg`
 * pool, which the caller must end; PgBouncer in transaction mode is supported. The store listens
 * for the pool's errors, so that a dropped connection does not end the process. The handler's
 * `client` is the pool's client, inside the transaction. Transactions that the handler starts on it
 * become savepoints.
 */
export function postgresStore<Pool extends PostgresPool>(
  options: PostgresStoreOptions &
    PostgresPoolOptions & {
      /** A `pg` pool. You end it yourself. */
      readonly pool: Pool;
    },
): PostgresStore<ClientOf<Pool>> {
  const { pool, reservedConnections, ...rest } = options;
  if (typeof pool?.connect !== 'function') fail('pool', "must be pg's Pool");
  const database = databaseOfPool(pool, reservedConnections);
  return new DatabaseStore(
    database,
    rest,
    database.size === 1 && reservedConnections === undefined ? [singleConnection] : [],
  );
}

const singleConnection =
  'The pool has one connection, and the deduplication transaction holds it while a handler runs: a handler that queries the pool instead of its client waits for ever. Raise max to 2 or more, or set reservedConnections to 0 if no handler does that.';

/**
 * Like {@link postgresStore}, for PGlite (in-process PostgreSQL). The handler's `client` is
 * PGlite's transaction. PGlite has one connection, so transactions run one at a time, and a handler
 * that uses `db` instead of `client` deadlocks.
 */
export function pgliteStore<Transaction extends PGliteTransaction>(
  options: PostgresStoreOptions & {
    /** A PGlite database. You close it yourself. */
    readonly db: PGliteDatabaseLike<Transaction>;
  },
): PostgresStore<Transaction> {
  const { db, ...rest } = options;
  if (typeof db?.transaction !== 'function') fail('db', "must be PGlite's database");
  return new DatabaseStore(new PGliteDatabase(db), rest, []);
}
