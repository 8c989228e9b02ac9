/**
 * Sends a read that is repeated many times a second, such as a relay's poll.
 *
 * Postgres parses and plans a script every time, which can cost several times as much as running it. Prepared statements avoid that, but
 * need one lasting session, whereas a script works with every driver and behind every pooler. So each connection takes these steps:
 *
 * 1. Its first read is the script, followed by a query for the backend's process ID. That ID shows whether a pooler is in between.
 * 2. If none is, later reads are prepared statements between BEGIN and COMMIT, still in one request. Otherwise they remain scripts.
 * 3. If a prepared statement is lost or outdated, or meets a lock, the read is repeated as the script. It has written nothing, so that is safe.
 *
 * Pgpool-II can pass on the real process ID, and then gets prepared statements. It sends a whole script to the primary, but routes single
 * statements one by one. Each SELECT is therefore marked for the primary, since a standby would return old rows. No mark keeps a LOCK from
 * the standby, and Pgpool-II ends the session if the two servers' results differ, so only the script may contain one.
 */
import {
  featureNotSupported,
  insufficientPrivilege,
  isStatementLost,
  lockNotAvailable,
  sqlState,
  undefinedTable,
} from '../model/sql-state.ts';
import { commit, type FrequentRead, onPrimary, type Row, resultsOf, type Statement } from '../model/statement.ts';
import type { PgConnection, PostgresClient } from './pg-connection.ts';

const begin: Statement = { sql: 'BEGIN ISOLATION LEVEL READ COMMITTED', isFrequent: true };
const selectSession: Statement = {
  sql: `${onPrimary} SELECT pg_catalog.pg_backend_pid() AS pid, pg_catalog.current_setting('transaction_read_only') AS read_only`,
  isFrequent: true,
};
const unusableTable: readonly unknown[] = [lockNotAvailable, undefinedTable, insufficientPrivilege];
/** The least time between two queries of whether the server accepts writes. It is below a standby relay's pause, so each of its reads asks. */
const askEveryMs = 450;

/** Sends the frequent reads of one pool. They also find out whether the server accepts writes, which saves the health check its request. */
export class FrequentReads {
  /** When the latest read was sent that found the server to accept writes, by `performance.now()`. */
  writableAtMs: number = Number.NEGATIVE_INFINITY;

  /**
   * Resolves to the rows of the read's last statement, or to `null` if it must be repeated as the script. An optional read also resolves to
   * `null` if a table is locked, missing or forbidden. After a rejection, the connection may be in an aborted transaction, and must be closed.
   */
  async send(
    connection: PgConnection<PostgresClient>,
    read: FrequentRead,
    timeoutMs: number,
    isOptional: boolean,
  ): Promise<readonly Row[] | null> {
    const { preparesStatements } = connection;
    const sentAtMs = performance.now();
    const asking = preparesStatements === null || sentAtMs - this.writableAtMs >= askEveryMs ? [selectSession] : [];
    const statements = preparesStatements
      ? [begin, ...read.statements().map(forPrimary), ...asking, commit]
      : [{ sql: read.script() }, ...asking];
    const response = await connection.send(statements, timeoutMs);
    const state = sqlState(response.error);
    if ((preparesStatements && state === lockNotAvailable) || (isOptional && unusableTable.includes(state))) {
      // The server has rolled back a failed script by itself.
      if (preparesStatements) await connection.rollback();
      return null;
    }
    if (preparesStatements && (state === featureNotSupported || isStatementLost(response.error))) {
      connection.release(true);
      return null;
    }
    const results = resultsOf(response).slice(0, preparesStatements ? -1 : undefined);
    const session = asking.length === 0 ? undefined : results.pop()![0]!;
    if (preparesStatements === null) connection.noteBackend(session!.pid);
    if (session !== undefined) this.writableAtMs = session.read_only === 'off' ? sentAtMs : Number.NEGATIVE_INFINITY;
    return results.at(-1)!;
  }
}

function forPrimary({ sql, values }: Statement): Statement {
  return { sql: `${onPrimary} ${sql}`, values, isFrequent: true };
}
