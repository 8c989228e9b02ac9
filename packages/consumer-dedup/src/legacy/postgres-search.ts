import type { Query, Value } from '@sendonce/postgres';
import type { LegacyKeysAnswer, LegacyKeysQuery } from '../model/store.ts';
import { aliasNote } from './alias.ts';

/** The timeout is long because, if a namespace has no format 1 key, the search has to read all of its keys. */
const searchTimeoutMs = 600_000;

/**
 * Reports whether a namespace has format 1 keys (without a topic or tenant) in Postgres. It also reports `present` if the earlier release
 * that writes such keys has set the tables up recently, since its consumers may still be running. A search's result is saved in the table
 * `surveys`, where all consumers reuse it for one retention period.
 *
 * `migration1RanLast` is an SQL condition that is true if that earlier release was the last to set the tables up.
 */
export async function findLegacyKeys(
  send: Query,
  { keys, surveys, versions }: { keys: readonly string[]; surveys: string; versions: string },
  migration1RanLast: string,
  { namespace, retentionMs, scopedKey }: LegacyKeysQuery,
): Promise<LegacyKeysAnswer> {
  const query = async (sql: string, ...parameters: Value[]): Promise<unknown> =>
    (await send(sql, parameters, searchTimeoutMs))[0]?.found ?? null;
  const since = `now() - $2::float8 * interval '1 ms'`;
  const setUpAt = `(SELECT applied_at FROM ${versions} WHERE version = 1)`;
  const known = await query(
    `SELECT CASE WHEN ${migration1RanLast} OR ${setUpAt} > ${since} THEN true
  ELSE (SELECT has_legacy_keys FROM ${surveys} WHERE namespace = $1 AND surveyed_at > ${since}) END::text AS found`,
    namespace,
    retentionMs,
  );
  if (known !== null) return { keys: known === 'true' ? 'present' : 'absent' };
  // An advisory lock lets only one consumer search at a time. The others report `present` to be safe, and so keep reading and writing keys
  // in format 1 too until they ask again. Empty tables are cheap to search, and need no lock.
  const isEmpty = keys.map((table) => `NOT EXISTS (SELECT FROM ${table})`).join(' AND ');
  const lock = `pg_try_advisory_xact_lock('${surveys}'::regclass::int4, hashtext($1))`;
  if ((await query(`SELECT (${lock} OR ${isEmpty})::text AS found`, namespace)) !== 'true') return { keys: 'present' };
  const exists = keys.map(
    (table) =>
      `EXISTS (SELECT FROM ${table} WHERE namespace = $1 AND encode(key, 'escape') !~ $2 AND note IS DISTINCT FROM '${aliasNote}')`,
  );
  const found = await query(
    `INSERT INTO ${surveys} VALUES ($1, ${exists.join(' OR ')}, now())
ON CONFLICT (namespace) DO UPDATE SET has_legacy_keys = excluded.has_legacy_keys, surveyed_at = excluded.surveyed_at
RETURNING has_legacy_keys::text AS found`,
    namespace,
    scopedKey,
  );
  return { keys: found === 'true' ? 'present' : 'absent' };
}
