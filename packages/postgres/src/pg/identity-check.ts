/**
 * Keeps sendonce off real databases under `sendonce dev`. A relay would move a real outbox's events to the development broker and delete
 * them, and a deduplicator would store the keys and offsets of made-up events there.
 *
 * An address proves nothing, since localhost may be a tunnel. So a pool's first connection is asked which server it has reached, before
 * sendonce sends anything else through that pool.
 *
 * @limit Development: sendonce refuses a real database, but your own queries and your ORM's migrations still reach it if their settings do
 * not come from the variables that `sendonce dev` sets. Map your own names with `--env`.
 */
import type { RequiredDatabase } from '@sendonce/foundation';
import { DevDatabaseError } from '../model/dev-database-error.ts';
import { insufficientPrivilege, sqlState } from '../model/sql-state.ts';
import type { Row } from '../model/statement.ts';

const identitySql =
  "SELECT system_identifier || '/' || pg_catalog.current_database() AS identity FROM pg_catalog.pg_control_system()";
/** The development server answers that query, so a server that lacks or forbids the function is another one. */
const unanswerable: readonly unknown[] = [insufficientPrivilege, '42883', '0A000'];

/** @throws {DevDatabaseError} unless `query` reaches the required database. */
export async function checkIdentity(
  required: RequiredDatabase,
  query: (sql: string) => Promise<readonly Row[]>,
): Promise<void> {
  const { database } = required;
  if (database === undefined) throw new DevDatabaseError(required);
  const [row] = await query(identitySql).catch((cause: unknown) => {
    throw unanswerable.includes(sqlState(cause)) ? new DevDatabaseError(required, { cause }) : cause;
  });
  const identity = String(row?.identity);
  const isWholeServer = /^-?\d+\/$/.test(database);
  if (isWholeServer ? !identity.startsWith(database) : identity !== database) throw new DevDatabaseError(required);
}
