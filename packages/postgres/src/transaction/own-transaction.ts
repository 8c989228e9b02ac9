import { commit, onPrimary, type Query, type Row, resultsOf, type Statement } from '../model/statement.ts';
import type { SqlDatabase } from '../session/connection.ts';

const ownTimeoutMs = 30_000;
/**
 * The idle timeout of our own transactions. It is short, because they never wait for application code, and may hold locks that others need.
 */
const ownLeaseMs = 5_000;

/**
 * Runs a transaction of ours, in which no application code takes part. `preamble` is sent with BEGIN, and `work` gets the rows of the
 * preamble's last statement. Rejects with the driver's error.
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

const beginOwn: Statement = { sql: 'BEGIN ISOLATION LEVEL READ COMMITTED', isFrequent: true };

/**
 * Runs the statements in a transaction of ours, as a single request where the driver allows. Resolves to the rows of the last statement.
 */
export async function ownRequest(
  database: SqlDatabase<unknown>,
  statements: readonly Statement[],
): Promise<readonly Row[]> {
  const connection = await database.connect(ownTimeoutMs, ownTimeoutMs);
  const lease = `SET LOCAL idle_in_transaction_session_timeout = ${database.isRemote ? ownLeaseMs : 0}`;
  const response = await connection.send(
    [beginOwn, { sql: lease, isFrequent: true }, ...statements, commit],
    ownTimeoutMs,
  );
  if (response.error === null) connection.release(false);
  else await connection.rollback();
  return resultsOf(response).at(-2)!;
}
