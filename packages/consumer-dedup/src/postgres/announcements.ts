import { type Row, textLiteral } from '@sendonce/postgres';
import { newGroups } from '../model/owners.ts';
import type { Announcement } from '../model/store.ts';
import type { TableNames } from './names.ts';
import { inMs } from './retention.ts';

const longestUndatedMs = 3_600_000;

/**
 * Records a consumer group's entry, and returns the namespace's other entries, as `LeaseStore.announce` describes. An entry can be longer
 * than an index allows, so the primary key contains the entry's SHA-256 instead.
 *
 * All members of a group update the same row, so `commitScript` must send each script together with its COMMIT.
 */
export async function announce(
  commitScript: (sql: string) => Promise<readonly Row[]>,
  { groups }: TableNames,
  namespace: string,
  entry: string,
  keepMs: number,
): Promise<readonly Announcement[]> {
  // Any consumer deletes the rows of all namespaces that are older than its own `keepMs`. So a row that is to last is dated in the future.
  const aheadMs = keepMs > longestUndatedMs ? keepMs : 0;
  const isExpired = `announced_at < now() - ${keepMs - aheadMs || longestUndatedMs} * interval '1 ms'`;
  // Both must equal the same text in a parameter, which Postgres reads in the client's encoding. With `pg-native`, that need not be UTF-8.
  const [ownNamespace, ownEntry] = [namespace, entry].map((text) => textLiteral(text, 'pg_client_encoding()'));
  const rows = await commitScript(
    `WITH own AS (
  INSERT INTO ${groups} VALUES (${ownNamespace}, sha256(convert_to(${ownEntry}, 'UTF8')), ${ownEntry}, clock_timestamp() + ${aheadMs} * interval '1 ms')
  ON CONFLICT (namespace, digest) DO UPDATE SET announced_at = excluded.announced_at
)
SELECT entry, ${inMs('announced_at')} AS at_ms, ${isExpired} AS is_expired, has_table_privilege('${groups}', 'DELETE') AS may_delete
FROM ${groups} WHERE namespace = ${ownNamespace} AND entry <> ${ownEntry}`,
  );
  if (rows.some((row) => row.is_expired && row.may_delete)) {
    const expired = `SELECT ctid FROM ${groups} WHERE ${isExpired} AND (namespace <> '${newGroups}' OR namespace = ${ownNamespace}) FOR UPDATE SKIP LOCKED`;
    await commitScript(`DELETE FROM ${groups} WHERE ctid = ANY (ARRAY(${expired}))`);
  }
  return rows
    .filter((row) => !row.is_expired)
    .map((row) => ({ entry: row.entry as string, atMs: (row.at_ms as number) - aheadMs }));
}
