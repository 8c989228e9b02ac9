// Searches Postgres for a namespace's format 1 keys, which have no `topic/tenant/` prefix.
//
// No index begins with the namespace, so the plain search reads every stored key. But keys with one prefix are neighbours in the primary
// key. The search therefore walks that index, reads one key of each prefix, and stops at a key without one. It scans the tables only in
// these cases:
//
// - The last search found format 1 keys, or their release has set the tables up since. The walk is not trusted then, because it visits only
//   the first tenants of each topic, and could miss a key such as `orders/42` among the others.
// - The walk has stopped. Even if that key is another namespace's, this one's may lie behind it. A group with `scope: 'namespace'` always
//   has such keys, so it costs each other group one scan in each retention period.

import type { Query, Row, Value } from '@sendonce/postgres';
import type { LegacyKeysAnswer, LegacyKeysQuery } from '../model/store.ts';
import { aliasNote } from './alias.ts';

/** A scan may read all keys, so this replaces the user's `statement_timeout`. While no search ends, every key is looked up twice. */
const searchTimeoutMs = 600_000;
const maxTenantsPerTopic = 100;

/**
 * Reports whether a namespace has format 1 keys. A search's result is saved in the table `surveys`, where all consumers reuse it for one
 * retention period, unless migration 1 has run since.
 *
 * `migration1RanLast` is an SQL condition that is true if migration 1 has run at an unknown time. The result is then `present`.
 */
export async function findLegacyKeys(
  send: Query,
  { keys, surveys, versions }: { keys: readonly string[]; surveys: string; versions: string },
  migration1RanLast: string,
  { namespace, retentionMs, scopedKey }: LegacyKeysQuery,
): Promise<LegacyKeysAnswer> {
  const query = (sql: string, ...values: Value[]): Promise<readonly Row[]> =>
    send(sql, [namespace, ...values], searchTimeoutMs);
  const save = async (condition: string, ...values: Value[]): Promise<LegacyKeysAnswer> => {
    const [row] = await query(
      `INSERT INTO ${surveys} VALUES ($1, ${condition}, now())
ON CONFLICT (namespace) DO UPDATE SET has_legacy_keys = excluded.has_legacy_keys, surveyed_at = excluded.surveyed_at
RETURNING has_legacy_keys::text AS found`,
      ...values,
    );
    return answerOf(row!.found);
  };

  const since = `now() - $2::float8 * interval '1 ms'`;
  const [state] = await query(
    `SELECT CASE WHEN ${migration1RanLast} THEN true WHEN surveyed_at > greatest(${since}, set_up_at) THEN has_legacy_keys END::text AS found,
  (has_legacy_keys OR set_up_at > coalesce(surveyed_at, '-infinity'))::text AS is_suspect
FROM (SELECT max(applied_at) AS set_up_at FROM ${versions} WHERE version = 1) first_release LEFT JOIN ${surveys} ON namespace = $1`,
    retentionMs,
  );
  const { found, is_suspect } = state!;
  if (found !== null) return answerOf(found);

  await send(`SELECT set_config('statement_timeout', '${searchTimeoutMs}', true), set_config('jit', 'off', true)`);
  if (is_suspect !== 'true') {
    // The key tables are never analyzed, so the planner is told to use their indexes.
    await send(allowScans('off'));
    const stops = await query(keys.map((table) => `(${walkSql(table, surveys)})`).join(' UNION ALL '), scopedKey);
    if (stops.length === 0) return save('false');
    await send(allowScans('on'));
  }

  // An advisory lock lets only one consumer scan at a time. The others report `present` to be safe, and so keep reading keys
  // in format 1 too until they ask again. Empty tables are cheap to search, and need no lock.
  const isEmpty = keys.map((table) => `NOT EXISTS (SELECT FROM ${table})`).join(' AND ');
  const lock = `pg_try_advisory_xact_lock('${surveys}'::regclass::int4, hashtext($1))`;
  const [turn] = await query(`SELECT (${lock} OR ${isEmpty})::text AS may_scan`);
  if (turn!.may_scan !== 'true') return { keys: 'present' };
  const exists = keys.map(
    (table) => `EXISTS (SELECT FROM ${table} WHERE ${isOwnOriginal} AND encode(key, 'escape') !~ $2)`,
  );
  return save(exists.join(' OR '), scopedKey);
}

/** Records that a namespace gets keys without a prefix, as an outdated search that found some. Its next search then scans. */
export async function noteUnscoped(
  send: Query,
  { surveys }: { surveys: string },
  { namespace }: LegacyKeysQuery,
): Promise<void> {
  await send(
    `INSERT INTO ${surveys} SELECT $1::text, true, '-infinity' WHERE NOT EXISTS (SELECT FROM ${surveys} WHERE namespace = $1 AND has_legacy_keys)
ON CONFLICT (namespace) DO UPDATE SET has_legacy_keys = true, surveyed_at = excluded.surveyed_at`,
    [namespace],
  );
}

const isOwnOriginal = `namespace = $1 AND note IS DISTINCT FROM '${aliasNote}'`;

const answerOf = (found: unknown): LegacyKeysAnswer => ({ keys: found === 'true' ? 'present' : 'absent' });

const allowScans = (value: 'on' | 'off'): string =>
  `SELECT set_config('enable_seqscan', '${value}', true), set_config('enable_bitmapscan', '${value}', true)`;

/**
 * Returns SQL that walks a table's prefixes, and selects a row if it has stopped at a key without one. Parameters: $1 namespace, $2 the
 * pattern of its prefixes. Another namespace may have tenants where this one has none; its prefixes count if it has no format 1 keys.
 *
 * `0` is the character after the slash, so `topic/tenant0` is the first key behind a tenant, and `topic0` the first behind a topic.
 */
function walkSql(table: string, surveys: string): string {
  const isOtherCurrent = `stored.namespace <> $1 AND (SELECT NOT has_legacy_keys FROM ${surveys} WHERE namespace = stored.namespace)`;
  return `WITH RECURSIVE walk (next_key, topic, tenants) AS (
  SELECT ''::bytea, '', 0
  UNION ALL
  SELECT decode(CASE WHEN visited < ${maxTenantsPerTopic} THEN scope[1] || '/' || scope[2] ELSE scope[1] END || '0', 'escape'),
    scope[1], visited
  FROM walk,
    LATERAL (SELECT encode(key, 'escape') AS name, namespace FROM ${table} WHERE key >= next_key ORDER BY key LIMIT 1) stored,
    regexp_match(CASE WHEN name ~ $2 OR ${isOtherCurrent} THEN name END, '^([^/]*)/([^/]*)/') scope,
    LATERAL (SELECT CASE WHEN scope[1] = topic THEN tenants + 1 ELSE 1 END AS visited) counted
) SELECT tenants FROM walk WHERE next_key IS NULL`;
}
