import { findTablesWithoutColumns, warnOfPublishedTables } from '@sendonce/client/tables';
import type { Pool } from 'pg';
import { assessColumns } from '../doctor/publication-checks.ts';

/** Runs `migrate`, and returns warnings about the tools that copy the database. */
export async function migrationWarnings(
  pool: Pool,
  parts: readonly { readonly table: string }[],
  migrate: () => Promise<void>,
): Promise<string[]> {
  const prefixes = parts.map(({ table }) => table);
  const warnings: string[] = [];
  await warnOfPublishedTables(pool, prefixes, (message) => warnings.push(message), migrate);
  // The command reads the same catalogs next, and reports a failure with its remedy.
  const aboutColumns = assessColumns(await findTablesWithoutColumns(pool, prefixes).catch(() => []));
  return [...warnings, ...aboutColumns.map(({ message, remedy }) => `${message} ${remedy}`)];
}
