/**
 * Keeps sendonce off real databases under `sendonce dev` and a test bed. A relay would move a real outbox's events to the development broker and delete
 * them, and a deduplicator would store the keys and offsets of made-up events there.
 *
 * An address proves nothing, since localhost may be a tunnel. So a pool's first connection is asked which server it has reached, before
 * sendonce sends anything else through that pool.
 *
 * @limit Development: sendonce refuses a real database, but your own queries and your ORM's migrations still reach it if they take its
 * address from code, from a configuration file, or from a variable whose name suggests no database. Only variables can be redirected from
 * outside a program. Read `DATABASE_URL`, or map your names with `--env`.
 */
import { databaseIdentitySql, type RequiredDatabase } from '@sendonce/foundation';
import { DevDatabaseError } from '../model/dev-database-error.ts';
import { insufficientPrivilege, sqlState } from '../model/sql-state.ts';
import type { Row } from '../model/statement.ts';

/** The development server answers the query for its identity, so a server that lacks or forbids a function is another one. */
const unanswerable: readonly unknown[] = [insufficientPrivilege, '42883', '0A000'];

const underDev = 'This process runs under "sendonce dev"';
const orGiven = 'or name a development database with --postgres URL.';
const withoutPostgres = `${underDev}, which provides no Postgres, so it uses no database. Install Postgres and leave out --no-postgres, ${orGiven}`;
const otherDatabase = `${underDev}, but its Postgres database is not one that the command provides. Connect with DATABASE_URL or the PG variables, and let no .env file override them. Map other variables with --env, ${orGiven}`;
const otherCopy = `${underDev}, but its Postgres is the original or another copy of the server in --postgres. Connect with DATABASE_URL or the PG variables. If that server has only restarted, restart "sendonce dev" too.`;

type Query = (sql: string) => Promise<readonly Row[]>;

/** @throws {DevDatabaseError} unless `query` reaches the required database. */
export async function checkIdentity(required: RequiredDatabase, query: Query): Promise<void> {
  if ('names' in required) return checkName(required.names, query);
  const { database, serverStart } = required;
  if (database === undefined) throw new DevDatabaseError(withoutPostgres);
  const [row] = await query(databaseIdentitySql).catch((cause: unknown) => {
    throw unanswerable.includes(sqlState(cause)) ? new DevDatabaseError(otherDatabase, { cause }) : cause;
  });
  if (![`${row?.server}/`, `${row?.server}/${row?.name}`].includes(database)) throw new DevDatabaseError(otherDatabase);
  if (serverStart !== undefined && row?.start !== serverStart) throw new DevDatabaseError(otherCopy);
}

async function checkName(names: readonly string[], query: Query): Promise<void> {
  const [row] = await query('SELECT pg_catalog.current_database()::text AS name');
  const name = String(row?.name);
  if (!names.includes(name))
    throw new DevDatabaseError(
      `A pool leads to the database "${name}", which the test bed has not created. Create the pool from DATABASE_URL, after environment() has resolved.`,
    );
}
