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

export interface CallStatements {
  /** 1 namespaces. */
  readonly hasRecords: string;
  /** 1 namespaces, 2 keys. Also checks the privileges, since a call that cannot be recorded must not be made. */
  readonly lookUp: string;
  /** 1 namespaces, 2 keys, 3 names, 4 results, 5 milliseconds until the retention begins, 6 this process's time in seconds. */
  readonly write: string;
  /** 1 namespace, 2 key in hexadecimal, 3 names. Runs under the application's search_path. */
  readonly remove: string;
}

export function callStatementsFor({ calls, keys, state }: TableNames): CallStatements {
  const ofEvent = 'key = given.key AND namespace = given.namespace';
  // The spare table may still hold expired keys. OFFSET 0 keeps the planner from hashing a whole table.
  const spare = `(SELECT CASE epoch % 2 WHEN 0 THEN (epoch / 2 + 1) % ${generationTables} ELSE -1 END FROM ${state})`;
  const isProcessed = keys
    .map((table, index) => `${spare} <> ${index} AND EXISTS (SELECT FROM ${table} WHERE ${ofEvent} OFFSET 0)`)
    .join(' OR ');
  const mayWrite = ['insert', 'update', 'delete'].map((each) => `has_table_privilege('${calls}', '${each}')`);
  const prefix = `chr(${statePrefix.charCodeAt(0)})`;
  const equals = 'OPERATOR(pg_catalog.=)';
  return {
    hasRecords: `${onPrimary} SELECT DISTINCT namespace FROM ${calls} WHERE namespace = ANY ($1::text[])`,
    lookUp: `${onPrimary} SELECT (SELECT ${mayWrite.join(' AND ')}) AS may_write, ${isProcessed} AS is_processed,
  (SELECT json_agg(json_build_object('name', name, 'result', result)) FROM ${calls} WHERE ${ofEvent}) AS rows
FROM unnest($1::text[], $2::bytea[]) WITH ORDINALITY AS given (namespace, key, ordinal) ORDER BY ordinal`,
    write: `INSERT INTO ${calls} AS kept
SELECT namespace, key, name, result, greatest(clock_timestamp(), to_timestamp($6::float8)) + keep_ms * interval '1 ms'
FROM unnest($1::text[], $2::bytea[], $3::text[], $4::text[], $5::int8[]) AS given (namespace, key, name, result, keep_ms)
WHERE NOT (${isProcessed})
  OR EXISTS (SELECT FROM ${calls} WHERE ${ofEvent} AND name = ${prefix} || given.name OFFSET 0)
ON CONFLICT (key, namespace, name) DO UPDATE SET recorded_at = excluded.recorded_at,
  result = CASE WHEN starts_with(kept.name, ${prefix}) THEN excluded.result ELSE kept.result END
RETURNING encode(key, 'hex') || ' ' || namespace AS event, name, result`,
    remove: `DELETE FROM ${calls} WHERE namespace ${equals} $1::pg_catalog.text
AND key ${equals} pg_catalog.decode($2::pg_catalog.text, 'hex'::pg_catalog.text) AND name ${equals} ANY ($3::pg_catalog.text[])`,
  };
}
