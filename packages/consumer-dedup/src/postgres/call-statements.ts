// Two consumers can run one event at once: a duplicate in another partition, or an old owner that was paused. So a run writes states, and
// commits, only if the event's rows are as it last saw them. It shows that by the sum of their hashes, which needs no column of its own and
// also reveals the writes of earlier releases. An advisory lock on the event, taken in the same request, orders the check with other writes.

import { onPrimary, type Statement, safeSearchPath } from '@sendonce/postgres';
import { statePrefix } from '../model/call-rows.ts';
import { generationTables } from './generations.ts';
import type { TableNames } from './names.ts';

/** A plan that was cached for an empty table must still use its index. */
export const useIndexes: Statement = {
  sql: `${onPrimary} SELECT ${Object.entries({
    search_path: safeSearchPath,
    enable_seqscan: 'off',
    jit: 'off',
    plan_cache_mode: 'force_generic_plan',
  }).map(([name, value]) => `pg_catalog.set_config('${name}', '${value}', true)`)}`,
  isFrequent: true,
};

/** A scalar subquery that returns two rows raises this, which is how a statement without a function of its own stops a commit. */
export const staleView = '21000';

/** The second form also takes predecessors, as its last parameters: keys, their times, topics, partitions and offsets. Only it needs the offsets table. */
type Forms = Readonly<Record<'alone' | 'inOrder', string>>;

export interface CallStatements {
  /** 1 namespaces. */
  readonly hasRecords: string;
  /** 1 namespaces, 2 keys. Also checks the privileges, since a call that cannot be recorded must not be made. */
  readonly lookUp: Forms;
  /** 1 the events' lock IDs. */
  readonly lock: string;
  /**
   * 1 namespaces, 2 keys, 3 names, 4 results, 5 milliseconds until the retention begins, 6 sums of the hashes that were seen, 7 this process's
   * time in seconds.
   */
  readonly write: Forms;
  /** 1 the event's lock ID. Runs under the application's search_path. */
  readonly lockOne: string;
  /** 1 namespace, 2 key in hexadecimal, 3 names, 4 the sum of the hashes that were seen. Runs under the application's search_path. */
  readonly remove: string;
}

export function callStatementsFor({ calls, keys, offsets, state }: TableNames): CallStatements {
  const ofEvent = 'key = given.key AND namespace = given.namespace';
  // The spare table may still hold expired keys. OFFSET 0 keeps the planner from hashing a whole table.
  const spare = `(SELECT CASE epoch % 2 WHEN 0 THEN (epoch / 2 + 1) % ${generationTables} ELSE -1 END FROM ${state})`;
  const hasKey = (condition: string): string =>
    keys
      .map((table, index) => `${spare} <> ${index} AND EXISTS (SELECT FROM ${table} WHERE ${condition} OFFSET 0)`)
      .join(' OR ');
  const isProcessed = hasKey(ofEvent);
  // The time has been rounded, as in `migration-6.ts`.
  const hasPredecessor = hasKey(
    "key = given.earlier_key AND namespace = given.namespace AND abs(date_part('epoch', processed_at) * 1000 - given.earlier_ms::float8) < 1",
  );
  const reachedOffset = `CASE WHEN given.expected = 0 OR ${hasPredecessor} THEN given.expected ELSE coalesce((SELECT next_offset FROM ${offsets}
    WHERE namespace = given.namespace AND topic = given.topic AND partition = given.partition), 0) END`;
  const predecessorsFrom = (first: number): string =>
    ['bytea', 'text', 'text', 'int4', 'int8'].map((type, index) => `, $${first + index}::${type}[]`).join('');
  const predecessorColumns = ', earlier_key, earlier_ms, topic, partition, expected';
  const mayWrite = ['insert', 'update', 'delete'].map((each) => `has_table_privilege('${calls}', '${each}')`);
  const prefix = `chr(${statePrefix.charCodeAt(0)})`;
  const equals = 'OPERATOR(pg_catalog.=)';
  const hash =
    "pg_catalog.hashtextextended(pg_catalog.textcat(name, coalesce(result, ''::pg_catalog.text)), 0::pg_catalog.int8)";
  const sum = `coalesce(pg_catalog.sum(${hash}), 0)`;
  const ofOwnEvent = `namespace ${equals} $1::pg_catalog.text AND key ${equals} pg_catalog.decode($2::pg_catalog.text, 'hex'::pg_catalog.text)`;

  const lookUp = (inOrder: boolean): string => `${onPrimary} SELECT (SELECT ${mayWrite.join(' AND ')}) AS may_write,
  ${isProcessed} AS is_processed, (${inOrder ? reachedOffset : '0'})::text AS reached_offset,
  (SELECT json_agg(json_build_object('name', name, 'result', result, 'hash', ${hash}::text)) FROM ${calls} WHERE ${ofEvent}) AS rows
FROM unnest($1::text[], $2::bytea[]${inOrder ? predecessorsFrom(3) : ''})
  WITH ORDINALITY AS given (namespace, key${inOrder ? predecessorColumns : ''}, ordinal) ORDER BY ordinal`;

  const write = (inOrder: boolean): string => `INSERT INTO ${calls} AS kept
SELECT namespace, key, name, result, greatest(clock_timestamp(), to_timestamp($7::float8)) + keep_ms * interval '1 ms'
FROM unnest($1::text[], $2::bytea[], $3::text[], $4::text[], $5::int8[], $6::text[]${inOrder ? predecessorsFrom(8) : ''})
  AS given (namespace, key, name, result, keep_ms, seen${inOrder ? predecessorColumns : ''})
WHERE CASE WHEN starts_with(given.name, ${prefix})
  THEN NOT (${isProcessed}) AND given.seen::numeric = (SELECT ${sum} FROM ${calls} WHERE ${ofEvent})
    ${inOrder ? `AND given.expected <= ${reachedOffset}` : ''}
  ELSE EXISTS (SELECT FROM ${calls} WHERE ${ofEvent} AND name = ${prefix} || given.name OFFSET 0) OR NOT (${isProcessed}) END
ON CONFLICT (key, namespace, name) DO UPDATE SET recorded_at = excluded.recorded_at,
  result = CASE WHEN starts_with(kept.name, ${prefix}) THEN excluded.result ELSE kept.result END
RETURNING encode(key, 'hex') || ' ' || namespace AS event, name, result, ${hash}::text AS hash`;

  return {
    hasRecords: `${onPrimary} SELECT DISTINCT namespace FROM ${calls} WHERE namespace = ANY ($1::text[])`,
    lookUp: { alone: lookUp(false), inOrder: lookUp(true) },
    lock: `${onPrimary} SELECT count(pg_advisory_xact_lock(id)) FROM unnest($1::int8[]) AS id`,
    write: { alone: write(false), inOrder: write(true) },
    lockOne: `${onPrimary} SELECT pg_catalog.pg_advisory_xact_lock($1::pg_catalog.int8)`,
    remove: `${onPrimary} WITH removed AS (DELETE FROM ${calls} WHERE ${ofOwnEvent} AND name ${equals} ANY ($3::pg_catalog.text[]))
SELECT (SELECT 1 UNION ALL SELECT 1 FROM ${calls} WHERE ${ofOwnEvent} HAVING NOT ${sum} ${equals} $4::pg_catalog.numeric)`,
  };
}
