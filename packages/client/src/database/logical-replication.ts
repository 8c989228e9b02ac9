/**
 * Finds out how sendonce's tables affect the tools that copy the database.
 *
 * A publication of all tables, or of a schema, includes every table that is created later. A subscriber that lacks such a table stops at the
 * first write to it, for all its other tables too. Creating the table is still right, since a replica for an upgrade needs it, so sendonce
 * only warns. The catalog is compared before and after a migration, so a new kind of table needs no change here.
 */
import { unquoted as optionText } from '@sendonce/foundation/option-reader';
import { bare, onPrimary, ownRequest, parseTable, type Row, safeSearchPath, unquoted } from '@sendonce/postgres';
import { databaseOf, type Postgres } from './postgres.ts';

export interface Publication {
  readonly name: string;
  /** The schemas whose new tables it includes, out of those that sendonce uses. */
  readonly schemas: readonly string[];
}

interface Table {
  readonly schema: string;
  /** The schema-qualified name. */
  readonly name: string;
  readonly hasColumns: boolean;
}

export const publicationRisk =
  'A subscriber that lacks one stops replicating every table, and Debezium copies them, payloads included.';
export const publicationRemedy =
  'A copy that will replace this database needs sendonce’s tables with their rows, or effects repeat; see "Upgrading the servers" in the manual. For any other copy, leave the tables out of the publication (in Debezium, with schema.exclude.list or table.exclude.list), or run "sendonce migrate" on each subscriber first. Migrating also resumes a stopped subscriber; see "Logical replication" in the manual.';

/** Runs `migrate`, and warns once for each publication that includes a table it has created. `prefixes` are `table` options. */
export async function warnOfPublishedTables(
  postgres: Postgres,
  prefixes: readonly string[],
  warn: (message: string) => void,
  migrate: () => Promise<void>,
): Promise<void> {
  // A role that may not read the catalog must still be able to migrate.
  const publications = await findPublications(postgres, prefixes).catch(() => []);
  const before = publications.length === 0 ? null : await findTables(postgres, prefixes).catch(() => null);
  if (before === null) return migrate();
  try {
    await migrate();
  } finally {
    // A failed migration may have created some tables, which the next one would not see as new.
    const after = await findTables(postgres, prefixes).catch(() => []);
    const created = after.filter(({ name }) => !before.some((table) => table.name === name));
    for (const message of warningsFor(publications, created)) warn(message);
  }
}

function warningsFor(publications: readonly Publication[], created: readonly Table[]): string[] {
  return publications.flatMap(({ name, schemas }) => {
    const [first, ...others] = created.filter(({ schema }) => schemas.includes(schema));
    if (first === undefined) return [];
    const tables = others.length === 0 ? first.name : `${first.name} and ${others.length} more`;
    return `The publication ${JSON.stringify(name)} includes sendonce’s new tables (${tables}). ${publicationRisk} ${publicationRemedy}`;
  });
}

/** Finds the publications that include sendonce's tables without naming them, whether or not the tables exist yet. */
export async function findPublications(postgres: Postgres, prefixes: readonly string[]): Promise<Publication[]> {
  const ours = parsePrefixes(prefixes).map(({ schema }) => schema);
  const all = await select(
    postgres,
    `SELECT pubname::text AS name, puballtables::text AS has_all,
      to_regclass('pg_publication_namespace')::text AS schemas_catalog FROM pg_publication ORDER BY 1`,
  );
  // Postgres can publish a schema since version 15.
  const ofSchemas = all.some((row) => row.has_all === 'false' && row.schemas_catalog !== null)
    ? await select(
        postgres,
        `SELECT pubname::text AS name, nspname::text AS schema FROM pg_publication_namespace
          JOIN pg_publication p ON p.oid = pnpubid JOIN pg_namespace n ON n.oid = pnnspid`,
      )
    : [];
  return all.flatMap(({ name, has_all }) => {
    const schemas = ours.filter(
      (schema) => has_all === 'true' || ofSchemas.some((row) => row.name === name && row.schema === schema),
    );
    return schemas.length === 0 ? [] : { name: name as string, schemas };
  });
}

/** Finds the tables that still lack the deduplicator's migration 8. */
export async function findTablesWithoutColumns(postgres: Postgres, prefixes: readonly string[]): Promise<string[]> {
  return (await findTables(postgres, prefixes)).filter(({ hasColumns }) => !hasColumns).map(({ name }) => name);
}

async function findTables(postgres: Postgres, prefixes: readonly string[]): Promise<Table[]> {
  const conditions = parsePrefixes(prefixes).map(
    ({ schema, name }) => `nspname = '${schema}' AND relname ~ '^${name}(_|$)'`,
  );
  const rows = await select(
    postgres,
    `SELECT nspname::text AS schema, relname::text AS name,
      (EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped))::text AS has_columns
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind = 'r' AND (${conditions.join(' OR ')}) ORDER BY 1, 2`,
  );
  return rows.map(({ schema, name, has_columns }) => ({
    schema: schema as string,
    name: `${schema}.${name}`,
    hasColumns: has_columns === 'true',
  }));
}

/** Returns names that are safe to write into SQL. The outbox and the store have already refused an invalid one. */
function parsePrefixes(prefixes: readonly string[]): { readonly schema: string; readonly name: string }[] {
  return prefixes
    .flatMap((prefix) => parseTable(optionText(prefix), 63) ?? [])
    .map(({ schema, name }) => ({ schema: unquoted(schema), name: bare(name('')) }));
}

function select(postgres: Postgres, sql: string): Promise<readonly Row[]> {
  return ownRequest(databaseOf(postgres), [
    { sql: `SET LOCAL search_path = ${safeSearchPath}` },
    { sql: `${onPrimary} ${sql}` },
  ]);
}
