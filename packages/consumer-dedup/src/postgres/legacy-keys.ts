// Searches Postgres for a namespace's format 1 keys, which have no `topic/tenant/` prefix.
//
// No index begins with the namespace, so a search reads every stored key. Its result is therefore saved in the table `surveys`. A
// namespace without such keys is not searched again, unless something that writes them has run since: the first release, which leaves
// version 1 in the versions table, or a consumer with `scope: 'namespace'`, which calls `noteUnscoped`.

import type { Query, Row, Value } from '@sendonce/postgres';
import { legacyNameNote } from '../legacy/legacy-name.ts';
import type { LegacyKeysAnswer, LegacyKeysQuery } from '../model/store.ts';
import type { TableNames } from './names.ts';
import { migration1RanLast } from './schema.ts';

/** A search may read all keys, so this replaces the user's `statement_timeout`. While no search ends, every key is looked up twice. */
const searchTimeoutMs = 600_000;

/** Reports whether a namespace may have format 1 keys. For one retention period after an upgrade, the first release may still write some. */
export async function findLegacyKeys(
  send: Query,
  names: TableNames,
  { namespace, retentionMs, scopedKey }: LegacyKeysQuery,
): Promise<LegacyKeysAnswer> {
  const { keys, surveys, versions } = names;
  const query = (sql: string, ...values: Value[]): Promise<readonly Row[]> =>
    send(sql, [namespace, ...values], searchTimeoutMs);
  const [known] = await query(
    `SELECT CASE WHEN ${migration1RanLast(names)} OR first_release_at > expired_at THEN true
  WHEN surveyed_at > greatest(first_release_at, CASE WHEN has_legacy_keys THEN expired_at END, '-infinity')
  THEN has_legacy_keys END::text AS found
FROM (SELECT max(applied_at) AS first_release_at, now() - $2::float8 * interval '1 ms' AS expired_at FROM ${versions} WHERE version = 1) AS first
LEFT JOIN ${surveys} ON namespace = $1`,
    retentionMs,
  );
  if (known!.found !== null) return answerOf(known!);

  // An advisory lock lets only one consumer search at a time. The others report `present`, which is safe, until they ask again. Empty
  // tables are cheap to search, and need no lock.
  const isEmpty = keys.map((table) => `NOT EXISTS (SELECT FROM ${table})`).join(' AND ');
  const [lock] = await query(
    `SELECT (pg_try_advisory_xact_lock('${surveys}'::regclass::int4, hashtext($1)) OR ${isEmpty})::text AS may_search,
  set_config('statement_timeout', '${searchTimeoutMs}', true), set_config('jit', 'off', true)`,
  );
  if (lock!.may_search !== 'true') return { keys: 'present' };
  const isLegacy = `namespace = $1 AND note IS DISTINCT FROM '${legacyNameNote}' AND encode(key, 'escape') !~ $2`;
  const [saved] = await query(
    `INSERT INTO ${surveys} VALUES ($1, ${keys.map((table) => `EXISTS (SELECT FROM ${table} WHERE ${isLegacy})`).join(' OR ')}, now())
ON CONFLICT (namespace) DO UPDATE SET has_legacy_keys = excluded.has_legacy_keys, surveyed_at = excluded.surveyed_at
RETURNING has_legacy_keys::text AS found`,
    scopedKey,
  );
  return answerOf(saved!);
}

/** Records that a namespace gets keys without a prefix. It is saved as an outdated search that found some, so the next one runs. */
export async function noteUnscoped(send: Query, { surveys }: TableNames, namespace: string): Promise<void> {
  await send(
    `INSERT INTO ${surveys} SELECT $1::text, true, '-infinity' WHERE NOT EXISTS (SELECT FROM ${surveys} WHERE namespace = $1 AND has_legacy_keys)
ON CONFLICT (namespace) DO UPDATE SET has_legacy_keys = true, surveyed_at = excluded.surveyed_at`,
    [namespace],
  );
}

const answerOf = ({ found }: Row): LegacyKeysAnswer => ({ keys: found === 'true' ? 'present' : 'absent' });
