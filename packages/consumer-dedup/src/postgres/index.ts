import { fail } from '../model/option-values.ts';
import { type ClientOf, PgDatabase, type PostgresPool } from './pg-database.ts';
import type { PostgresClient } from './pg-transaction.ts';
import { PGliteDatabase, type PGliteDatabaseLike, type PGliteTransaction } from './pglite-database.ts';
import { DatabaseStore, type PostgresStore, type PostgresStoreOptions } from './store.ts';

export {
  type CompatiblePool,
  type HandlerClient,
  type PrismaTransactions,
  prismaPool,
  type TransactionPool,
  type TypeormDataSource,
  transactionPool,
  typeormManager,
  withPrisma,
} from './orm.ts';
export type { ClientOf, PostgresPool } from './pg-database.ts';
export type { PostgresClient } from './pg-transaction.ts';
export type { PGliteDatabaseLike, PGliteTransaction } from './pglite-database.ts';
export type { PostgresStore, PostgresStoreOptions, SchemaStatus } from './store.ts';
export type { IsolationLevel } from './transaction-control.ts';

export interface PostgresPoolOptions {
  /**
   * How many of the pool's connections deduplication transactions leave free, for handlers and
   * other code that query the pool. Messages wait for a connection without a timeout. Stores on one
   * pool share the limit, and the largest reserve applies.
   * @defaultValue a fifth of the pool's `max`, rounded up (2 of 10); 0 for a pool of one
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
  options: PostgresStoreOptions & PostgresPoolOptions & { readonly pool: Pool },
): PostgresStore<ClientOf<Pool>> {
  const { pool, reservedConnections, ...rest } = options;
  if (typeof pool?.connect !== 'function') fail('pool', "must be pg's Pool");
  // The type of `connect` says so; a generic pool can't be followed that far.
  const connectable = pool as PostgresPool as PostgresPool<PostgresClient & ClientOf<Pool>>;
  return new DatabaseStore(new PgDatabase<ClientOf<Pool>>(connectable, reservedConnections), rest);
}

/**
 * Like {@link postgresStore}, for PGlite (in-process PostgreSQL). The handler's `client` is
 * PGlite's transaction. PGlite has one connection, so transactions run one at a time, and a handler
 * that uses `db` instead of `client` deadlocks.
 */
export function pgliteStore<Transaction extends PGliteTransaction>(
  options: PostgresStoreOptions & { readonly db: PGliteDatabaseLike<Transaction> },
): PostgresStore<Transaction> {
  const { db, ...rest } = options;
  if (typeof db?.transaction !== 'function') fail('db', "must be PGlite's database");
  return new DatabaseStore(new PGliteDatabase(db), rest);
}
