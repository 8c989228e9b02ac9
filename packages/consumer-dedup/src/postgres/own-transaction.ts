import type { Database, OpenTransaction, Row } from './database.ts';
import { explain } from './errors.ts';

const ownTimeoutMs = 30_000;
/** These transactions never wait for application code, and may hold contended locks. */
const ownLeaseMs = 5_000;

export type Query = (sql: string, parameters?: readonly unknown[], timeoutMs?: number) => Promise<readonly Row[]>;

/** Runs one of the store's own transactions, separate from any message. `work` gets the rows of the preamble's last statement. */
export async function ownTransaction<T>(
  database: Database<unknown>,
  preamble: string,
  work: (query: Query, rows: readonly Row[]) => T | Promise<T>,
  responseTimeoutMs: number = ownTimeoutMs,
): Promise<T> {
  const times = { timeoutMs: ownTimeoutMs, responseTimeoutMs, waitMs: ownTimeoutMs, leaseMs: ownLeaseMs };
  let open: OpenTransaction<unknown> | undefined;
  try {
    open = await database.begin({ isolationLevel: 'read committed', preamble, ...times });
    const query: Query = (sql, parameters = [], timeoutMs = ownTimeoutMs) => open!.query(sql, parameters, timeoutMs);
    const result = await work(query, open.preambleRows);
    await open.commit(ownTimeoutMs);
    return result;
  } catch (error) {
    await open?.rollback();
    throw explain(error);
  }
}
