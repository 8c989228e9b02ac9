import { providerTables } from '../provider.ts';
import type { Database, Sql } from './database.ts';
import { migrations } from './migrations.ts';

/** Two services that start at the same time would otherwise create the same table at the same time, which Postgres refuses. */
const schemaLock = 7_065_621;

const unlessApplied = (sql: string, version: number): string => `
DO $migration$ BEGIN
  IF NOT EXISTS (SELECT FROM schema_migrations WHERE version = ${version}) THEN
    ${sql}
    INSERT INTO schema_migrations (version) VALUES (${version});
  END IF;
END $migration$;`;

/** Applies the missing migrations in one transaction. The sendonce client migrates its own tables. */
export async function migrate(database: Database): Promise<void> {
  await database.exec(`
    SELECT pg_advisory_xact_lock(${schemaLock});
    CREATE TABLE IF NOT EXISTS schema_migrations (version integer PRIMARY KEY, applied_at timestamptz NOT NULL DEFAULT now());
    ${migrations.map((sql, index) => unlessApplied(sql, index + 1)).join('')}
    ${providerTables}`);
}

export async function checkSchema(database: Sql): Promise<void> {
  const problem = await schemaProblem(database);
  if (problem !== null) throw new Error(problem);
}

/** Names every column that the service uses, and reads no row of their tables. */
const probe = `
SELECT max(version) AS version FROM schema_migrations
WHERE NOT EXISTS (SELECT account, balance_minor FROM accounts LIMIT 0)
  AND NOT EXISTS (SELECT client, idempotency_key, payment_id, from_account, to_account, amount_minor, currency, accepted_at, from_format_1 FROM payment_requests LIMIT 0)
  AND NOT EXISTS (SELECT payment_id, account, amount_minor FROM entries LIMIT 0)
  AND NOT EXISTS (SELECT topic, partition, "offset", payment_id, reason FROM refusals LIMIT 0)
  AND NOT EXISTS (SELECT payment_id FROM notifications LIMIT 0)
  AND NOT EXISTS (SELECT topic, key, value, headers FROM sendonce_outbox LIMIT 0)`;

/** Why the service cannot use the schema; null if it can. Rejects if the database does not respond. */
export async function schemaProblem(database: Sql): Promise<string | null> {
  try {
    const { rows } = await database.query<{ version: number | null }>(probe);
    const version = rows[0]?.version ?? 0;
    if (version === migrations.length) return null;
    const advice =
      version > migrations.length ? 'run the release that migrated it' : 'restart the service to migrate it';
    return `its schema has version ${version}, and this release needs version ${migrations.length}: ${advice}`;
  } catch (error) {
    // SQLSTATE class 42: a table or column is missing, or may not be read.
    if (!String((error as { code?: unknown }).code).startsWith('42')) throw error;
    return `its schema is unusable: ${(error as Error).message}`;
  }
}
