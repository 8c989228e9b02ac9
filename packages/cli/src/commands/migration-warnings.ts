import { findTablesWithoutColumns, warnOfPublishedTables } from '@sendonce/client/tables';
import type { Pool } from 'pg';
import { assessColumns } from '../doctor/publication-checks.ts';
import { advised, type Session } from '../model/session.ts';

/** Runs `migrate`, and returns warnings about the tools that copy the database. */
export async function migrationWarnings(
  pool: Pool,
  parts: readonly { readonly table: string }[],
  session: Session,
  migrate: () => Promise<void>,
): Promise<string[]> {
  const prefixes = parts.map(({ table }) => table);
  const warnings: string[] = [];
  await warnOfPublishedTables(pool, prefixes, (message) => warnings.push(advised(session, message, null)), migrate);
  // The command reads the same catalogs next, and reports a failure with its remedy.
  const aboutColumns = assessColumns(await findTablesWithoutColumns(pool, prefixes).catch(() => []));
  return [...warnings, ...aboutColumns.map(({ message, remedy }) => advised(session, `${message} ${remedy}`))];
}
