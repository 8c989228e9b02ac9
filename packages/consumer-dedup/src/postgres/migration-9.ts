/**
 * Adds the home table, whose row identifies the store (see `home.ts`). Like migration 8, it adds no row to the versions table.
 *
 * The ID is derived from the versions table and is not random, so a backup from before this migration gets the same ID again.
 */
import { homeColumns, homeIdSql, pinned, placeColumns, placeSql } from '@sendonce/postgres';
import { createTable, trustedOnly } from './migration-sql.ts';
import type { TableNames } from './names.ts';

export function migration9(names: TableNames): string {
  const { home } = names;
  return [
    trustedOnly(names, [home], []),
    createTable(names, home, homeColumns),
    pinned(`  INSERT INTO ${home} (id, ${placeColumns})
  SELECT id, ${placeSql(home)}
  FROM (${selectFirstId(names)}) AS first ON CONFLICT DO NOTHING;`),
  ].join('\n');
}

/** Returns the query for the ID that the migration gives these tables. No setting or server version changes the text of the time. */
function selectFirstId({ versions }: TableNames): string {
  const origin = "to_char(applied_at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US ') || current_database()";
  return `SELECT ${homeIdSql(origin)} AS id FROM ${versions} WHERE version = 3`;
}
