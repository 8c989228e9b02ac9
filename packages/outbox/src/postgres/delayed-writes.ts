/**
 * The statements that schedule and cancel delayed rows. The functions append their parameters to `values`.
 *
 * A delayed event is identified by its topic, its tenant and its idempotency key. The table's primary key, `digest`, is one of two values:
 *
 * - The shared digest is that of the idempotency key alone. The first event with an idempotency key takes it. Every row of
 *   0.12.0 has this digest.
 * - Any further event takes its own digest, which is the shared one, a zero byte, and the digest of its topic and tenant. So one range of
 *   the index holds all events with an idempotency key.
 *
 * A row of 0.12.0 names no tenant. So an event of any tenant replaces a row without one, if that has the shared digest.
 */
import { type DelayedSelector, digestOf } from '../model/delay.ts';
import { otherRecordKey } from '../model/errors.ts';
import type { NewRow } from '../model/record.ts';
import type { TableNames } from './names.ts';
import { recordColumns } from './write-statements.ts';

const replaced = `due_at, position, ${recordColumns}`.replace(/\w+/g, '$& = excluded.$&');
const fields =
  'index integer, digest text, "ownDigest" text, delay bigint, epoch bigint, topic text, key text, value text, headers text, partition integer, "timestamp" bigint';
/**
 * SQL for a delayed row's due time. Whole seconds and milliseconds are added separately, because Postgres multiplies an interval in
 * floating point, which would lose precision.
 */
const dueAt = `CASE WHEN delay IS NULL THEN 'epoch' ELSE pg_catalog.statement_timestamp() END
  + pg_catalog.make_interval(secs => COALESCE(delay, epoch) / 1000) + COALESCE(delay, epoch) % 1000 * interval '1 ms'`;

/** Returns SQL for the digest of a row's tenant, or for '' if it has none. Postgres's JSON functions would fail for an escaped NUL. */
const tenantOf = (row: string): string =>
  `pg_catalog.split_part(pg_catalog.split_part(${row}.headers, '{"tenant":"', 2), '"', 1)`;

const replacesHeld = (row: string): string =>
  `(held.topic = ${row}.topic AND ${tenantOf('held')} IN ('', ${tenantOf(row)}))`;

/**
 * Returns the queries of a WITH clause that write delayed rows if `condition` holds. The last, `scheduled`, has one row for each of them.
 *
 * The statement fails, as for a constraint, if a row would replace one with another record key. Its other rows may have been written by
 * then, so it cannot just leave that row out.
 */
export function scheduleSql(names: TableNames, rows: readonly NewRow[], values: string[], condition = 'true'): string {
  const json = JSON.stringify(rows.map(({ schedule, ...row }, index) => ({ ...row, ...schedule, index })));
  const insert = (
    digest: string,
    where: string,
  ): string => `INSERT INTO ${names.delayed} AS held (digest, due_at, ${recordColumns})
    SELECT ${digest}, ${dueAt},
      topic, pg_catalog.decode(key, 'base64'), pg_catalog.decode(value, 'base64'), headers, partition, "timestamp"
    FROM placed WHERE ${where} ORDER BY index
    ON CONFLICT (digest) DO UPDATE SET ${replaced} WHERE CASE WHEN NOT ${replacesHeld('excluded')} THEN false
      WHEN held.key IS NOT DISTINCT FROM excluded.key THEN true ELSE ('${otherRecordKey} in ' || held.topic)::boolean END
    RETURNING digest`;
  // `displaced` writes the rows whose shared digest a concurrent transaction has taken for another event.
  return `given AS (
    SELECT *, pg_catalog.decode(digest, 'hex') AS shared, pg_catalog.decode("ownDigest", 'hex') AS own
    FROM pg_catalog.json_to_recordset($${values.push(json)}::text::json) AS given (${fields}) WHERE (SELECT ${condition})
  ), looked_up AS MATERIALIZED (
    SELECT *, COALESCE((SELECT own FROM ${names.delayed} held WHERE held.digest = own),
      (SELECT own FROM ${names.delayed} held WHERE held.digest = shared AND NOT ${replacesHeld('given')}), shared) AS wanted FROM given
  ), placed AS (
    SELECT *, CASE WHEN pg_catalog.row_number() OVER (PARTITION BY wanted ORDER BY index) = 1 THEN wanted ELSE own END AS place FROM looked_up
  ), written AS (${insert('place', 'true')}), displaced AS (${insert('own', 'place NOT IN (TABLE written)')}),
  scheduled AS (SELECT 1 FROM written UNION ALL SELECT 1 FROM displaced)`;
}

/**
 * Returns SQL for the delayed rows that a selector names: `matches` is a condition on the row `held` of `table`, and `events` counts the
 * different events among those rows. Concurrent transactions can leave an event under both of its digests.
 */
export function selectionSql(
  table: string,
  { idempotencyKey, topic, tenant }: DelayedSelector,
  values: string[],
): { readonly matches: string; readonly events: string } {
  const parameter = (value: string): string => `$${values.push(value)}::text`;
  const digest = parameter(digestOf(idempotencyKey));
  let matches = `held.digest BETWEEN pg_catalog.decode(${digest}, 'hex') AND pg_catalog.decode(${digest} || '01', 'hex')`;
  if (topic !== undefined) matches += ` AND held.topic = ${parameter(topic)}`;
  if (tenant !== undefined) {
    const own = parameter(digestOf(tenant));
    const isStored = `EXISTS (SELECT FROM ${table} held WHERE ${matches} AND ${tenantOf('held')} = ${own})`;
    matches += ` AND ${tenantOf('held')} IN (${own}, CASE WHEN NOT ${isStored} THEN '' END)`;
  }
  const distinct = `SELECT DISTINCT topic, ${tenantOf('held')} FROM ${table} held WHERE ${matches}`;
  return { matches, events: `(SELECT pg_catalog.count(*) FROM (${distinct}) events)` };
}

/**
 * Returns a statement that deletes a delayed event if `condition` holds. It selects the outcome: `cancelled`, `absent`, `ambiguous` if
 * several events match or a tenant's event matches without its tenant, `refused` if the condition is false, or `changed` if the row is in the statement's snapshot but another
 * transaction has deleted it since.
 */
export function cancelSql(names: TableNames, selector: DelayedSelector, values: string[], condition = 'true'): string {
  const { matches, events } = selectionSql(names.delayed, selector, values);
  // Without a tenant, the caller may mean an event of its own that is not waiting. So that one counts too.
  const unnamed =
    selector.tenant === undefined
      ? ` + (EXISTS (SELECT FROM ${names.delayed} held WHERE ${matches} AND ${tenantOf('held')} <> ''))::int`
      : '';
  return `WITH found AS (SELECT ${events}${unnamed} AS events),
  removed AS (DELETE FROM ${names.delayed} held WHERE ${matches} AND (SELECT ${condition} AND events = 1 FROM found) RETURNING 1)
  SELECT CASE WHEN (${condition}) IS NOT TRUE THEN 'refused' WHEN EXISTS (TABLE removed) THEN 'cancelled'
    WHEN events = 0 THEN 'absent' WHEN events = 1 THEN 'changed' ELSE 'ambiguous' END AS outcome FROM found`;
}

const maxCancelAttempts = 5;

/**
 * Repeats a cancellation while its outcome is `changed`. The transaction that deleted the row may have scheduled the same key again, and
 * only a new statement can see that new row.
 */
export async function retryWhileChanged(cancel: () => Promise<unknown>): Promise<unknown> {
  for (let attempt = 1; ; attempt++) {
    const outcome = await cancel();
    if (outcome !== 'changed' || attempt === maxCancelAttempts) return outcome;
  }
}
