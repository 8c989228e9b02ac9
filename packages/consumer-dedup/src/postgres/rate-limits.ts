// A provider's rate limit is one row of the call table. Its namespace is empty, which no group's can be, and its key is the provider's name.
// `recorded_at` is the next free permit by the database's clock. `result` is the last caller's wait, since RETURNING cannot see the old row.
// The cleanup passes the row over, because it is no call's state.

import { onPrimary, type PermitQuery, type Statement } from '@sendonce/postgres';
import { useIndexes } from './call-statements.ts';
import type { TableNames } from './names.ts';
import { inMs } from './retention.ts';

/** Every instance waits for the row's lock, so it is not held while a disk or a replica confirms the commit. */
const commitQuickly: Statement = {
  sql: `${onPrimary} SELECT set_config('synchronous_commit', 'off', true)`,
  isFrequent: true,
};

/** Returns the statements that take a turn. The last one returns the wait in ms as `result`. */
export function permitRequest(
  { calls }: TableNames,
  { provider, intervalMs, pauseMs, horizonMs }: PermitQuery,
): Statement[] {
  const [interval, pause, horizon] = [2, 3, 4].map((index) => `$${index}::text::float8`);
  const after = (free: string): string => `SELECT wait::text,
    now + (wait + CASE WHEN wait > ${horizon} THEN 0 ELSE ${interval} END) * interval '1 ms'
  FROM clock_timestamp() AS now, greatest(${inMs(`${free} - now`)}, ${pause}) AS wait`;
  const sql = `INSERT INTO ${calls} AS kept (namespace, key, name, result, recorded_at)
SELECT '', decode($1::text, 'hex'), 'rate', * FROM (${after('now')}) AS first
ON CONFLICT (key, namespace, name) DO UPDATE SET (result, recorded_at) = (${after('kept.recorded_at')})
RETURNING result`;
  // The name travels as bytes, which every database encoding takes.
  const values = [Buffer.from(provider).toString('hex'), ...[intervalMs, pauseMs, horizonMs].map(String)];
  return [useIndexes, commitQuickly, { sql, values, isFrequent: true }];
}
