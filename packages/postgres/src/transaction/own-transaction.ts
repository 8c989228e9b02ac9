import { commit, onPrimary, type Query, type Row, resultsOf } from '../model/statement.ts';
import type { SqlDatabase } from '../session/connection.ts';

const ownTimeoutMs = 30_000;
/** These transactions never wait for application code, and may hold contended locks. */
const ownLeaseMs = 5_000;

/**
 * Runs a transaction without application code. `preamble` is sent with its BEGIN, and `work` gets the rows of the last statement there. Rejects
 * with the driver's error.
 */
export async function ownTransaction<T>(
  database: SqlDatabase<unknown>,
  preamble: string,
  work: (query: Query, rows: readonly Row[]) => T | Promise<T>,
  preambleTimeoutMs: number = ownTimeoutMs,
): Promise<T> {
  const connection = await database.connect(ownTimeoutMs, ownTimeoutMs);
  const query: Query = async (sql, values = [], timeoutMs = ownTimeoutMs) =>
    resultsOf(await connection.send([{ sql: `${onPrimary} ${sql}`, values }], timeoutMs)).at(-1)!;
  const begin = `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL idle_in_transaction_session_timeout = ${database.isRemote ? ownLeaseMs : 0}`;
  try {
    connection.keepAlive(ownLeaseMs, () => true);
    const results = resultsOf(await connection.send([{ sql: `${begin}; ${preamble}` }], preambleTimeoutMs));
    const result = await work(query, results.at(-1)!);
    resultsOf(await connection.send([commit], ownTimeoutMs));
    connection.release(false);
    return result;
  } catch (error) {
    await connection.rollback();
    throw error;
  }
}
