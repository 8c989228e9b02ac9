import { pinned } from '@sendonce/postgres';
import { claimTypes } from './claim-function.ts';
import { migration2 } from './migration-2.ts';
import { migration3, versionsTable } from './migration-3.ts';
import { migration4 } from './migration-4.ts';
import { migration5 } from './migration-5.ts';
import { migration6 } from './migration-6.ts';
import { migration7 } from './migration-7.ts';
import { migration8 } from './migration-8.ts';
import { migration9 } from './migration-9.ts';
import { trustedOnly } from './migration-sql.ts';
import type { TableNames } from './names.ts';

export interface Migration {
  readonly version: number;
  /** Whether the migration leaves the schema version as it is, because it adds no row to the versions table. */
  readonly isUnrecorded?: boolean;
  sql(names: TableNames): string;
}

/**
 * The migrations in order; only ever append to this list. A migration must be idempotent, and must not change objects that an earlier
 * release uses, because that release runs its own migrations again after a rollback and during a rolling deploy.
 */
export const migrations: readonly Migration[] = [
  { version: 2, sql: migration2 },
  recorded(3, migration3),
  recorded(4, migration4),
  recorded(5, migration5),
  recorded(6, migration6),
  recorded(7, migration7),
  { version: 8, sql: migration8, isUnrecorded: true },
  { version: 9, sql: migration9, isUnrecorded: true },
];

/** The first schema version from which an upgrade only adds objects, and so waits for no table that is in use. */
export const additiveVersion = 3;
/** The migration that this release requires. It also works with tables of later versions. */
export const latestVersion: number = migrations.at(-1)!.version;
/** The latest migration that is recorded in the versions table. */
export const schemaVersion: number = migrations.findLast(({ isUnrecorded }) => !isUnrecorded)!.version;

/** Brings an empty database, or one of any earlier release, to {@link schemaVersion}. For PostgreSQL 13 and later. */
export function schemaSql(names: TableNames): string {
  return [recordMigration1(names), ...migrations.map(({ sql }) => sql(names))].join('\n');
}

/** Brings tables of `version`, {@link additiveVersion} or later, to {@link schemaVersion}. */
export function upgradeSql(names: TableNames, version: number): string {
  return migrations
    .flatMap((each) => (each.version > version || each.isUnrecorded ? [each.sql(names)] : []))
    .join('\n');
}

function recorded(version: number, sql: Migration['sql']): Migration {
  return {
    version,
    sql: (names) =>
      `${sql(names)}\nINSERT INTO ${names.versions} (version) VALUES (${version}) ON CONFLICT DO NOTHING;\n`,
  };
}

/**
 * Returns SQL for whether migration 1 was the last to define the legacy claim functions. Only that migration sets no search_path on them.
 */
export function migration1RanLast({ legacyClaims }: TableNames): string {
  return `EXISTS (SELECT FROM pg_proc WHERE oid = to_regprocedure('${legacyClaims[0]}(${claimTypes.join(', ')})') AND proconfig IS NULL)`;
}

/**
 * Returns SQL that adds migration 1 to the versions table if that migration's claim functions are installed. They show that keys without
 * topic and tenant (format 1) may have been stored since the last search for such keys. Migration 2 replaces the functions, so this SQL must
 * run before it.
 */
function recordMigration1(names: TableNames): string {
  return `${trustedOnly(names, [names.state, names.versions], names.legacyClaims)}
${pinned(`  IF ${migration1RanLast(names)} THEN
${versionsTable(names).replaceAll('$pinned$', '$versions$')}    INSERT INTO ${names.versions} (version) VALUES (1) ON CONFLICT (version) DO UPDATE SET applied_at = now();
  END IF;`)}`;
}
