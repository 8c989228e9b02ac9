/**
 * Scheduling and cancelling, in the application's transaction. Both are sent at once, never with the COMMIT: so they see each other, follow
 * savepoints, and lock the pending row, which the relay then leaves alone until the transaction ends.
 */
import type { SessionUse } from '@sendonce/postgres';
import { writeError } from '../model/errors.ts';
import type { NewRow } from '../model/record.ts';
import type { TableNames } from './names.ts';

export const recordColumns = 'topic, key, value, headers, partition, timestamp_ms';
const replaced = `due_at, position, ${recordColumns}`.replace(/\w+/g, '$& = excluded.$&');
const fields =
  'digest text, delay bigint, epoch bigint, topic text, key text, value text, headers text, partition integer, "timestamp" bigint';
/** Whole seconds and the rest apart, since an interval is multiplied in floating point. */
const dueAt = `CASE WHEN delay IS NULL THEN 'epoch' ELSE pg_catalog.statement_timestamp() END
  + pg_catalog.make_interval(secs => COALESCE(delay, epoch) / 1000) + COALESCE(delay, epoch) % 1000 * interval '1 ms'`;

/** The rows for the outbox, and those that wait. Of the latter, a later one replaces an earlier one with its key. */
export function splitByDelay(rows: readonly NewRow[]): readonly [plain: readonly NewRow[], delayed: readonly NewRow[]] {
  if (rows.every(({ schedule }) => schedule === undefined)) return [rows, []];
  const last = new Map(rows.map((row) => [row.schedule?.digest, row]));
  return [
    rows.filter(({ schedule }) => schedule === undefined),
    rows.filter((row) => row.schedule !== undefined && last.get(row.schedule.digest) === row),
  ];
}

/** Appends its parameter to `values`. */
export function scheduleSql(names: TableNames, rows: readonly NewRow[], values: string[], condition = 'true'): string {
  const json = JSON.stringify(rows.map(({ schedule, ...row }) => ({ ...row, ...schedule })));
  return `INSERT INTO ${names.delayed} (digest, due_at, ${recordColumns})
  SELECT pg_catalog.decode(digest, 'hex'), ${dueAt},
    topic, pg_catalog.decode(key, 'base64'), pg_catalog.decode(value, 'base64'), headers, partition, "timestamp"
  FROM pg_catalog.json_to_recordset($${values.push(json)}::text::json) AS given (${fields}) WHERE (SELECT ${condition})
  ON CONFLICT (digest) DO UPDATE SET ${replaced}`;
}

export async function scheduleInSession(names: TableNames, use: SessionUse, rows: readonly NewRow[]): Promise<void> {
  const values: string[] = [];
  const sql = scheduleSql(names, rows, values);
  await use.session
    .runOwn(use.sender, (host) => host.query({ sql, values }))
    .catch((error: unknown) => Promise.reject(writeError(error)));
}

/** `changed`: the statement's snapshot has the row, but another transaction has removed it since. `refused`: the condition is false. */
export type CancelOutcome = 'cancelled' | 'absent' | 'changed' | 'refused';

/** Selects a {@link CancelOutcome}. Appends its parameter to `values`. */
export function cancelSql(names: TableNames, digest: string, values: string[], condition = 'true'): string {
  const row = `FROM ${names.delayed} WHERE digest = pg_catalog.decode($${values.push(digest)}::text, 'hex')`;
  return `WITH removed AS (DELETE ${row} AND (SELECT ${condition}) RETURNING 1)
  SELECT CASE WHEN (${condition}) IS NOT TRUE THEN 'refused' WHEN EXISTS (TABLE removed) THEN 'cancelled'
    WHEN EXISTS (SELECT ${row}) THEN 'changed' ELSE 'absent' END AS outcome`;
}

const maxCancelAttempts = 5;

/** The transaction that removed the row may have scheduled its key again, which only a new statement sees. */
export async function untilSettled(cancel: () => Promise<unknown>): Promise<unknown> {
  for (let attempt = 1; ; attempt++) {
    const outcome = await cancel();
    if (outcome !== 'changed' || attempt === maxCancelAttempts) return outcome;
  }
}

export function cancelInSession(names: TableNames, use: SessionUse, digest: string): Promise<unknown> {
  const values: string[] = [];
  const sql = cancelSql(names, digest, values);
  return use.session
    .runOwn(use.sender, (host) => untilSettled(async () => (await host.query({ sql, values }))[0]?.outcome))
    .catch((error: unknown) => Promise.reject(writeError(error)));
}
