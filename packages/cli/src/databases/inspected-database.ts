import { locateTables } from '@sendonce/client/tables';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { createOutbox } from '@sendonce/outbox';
import type { Pool } from 'pg';
import type { PostgresFlags } from './postgres.ts';

export interface InspectedDatabase {
  /** Its host and name, without credentials. */
  readonly name: string;
  readonly pool: Pool;
  tables(): Promise<{ readonly outbox: string; readonly keys: string }>;
}

/** @throws {ConfigError} for an invalid table name. */
export function databaseOf(
  pool: Pool,
  { schema, outboxTable, keysTable }: Omit<PostgresFlags, 'postgres'>,
): InspectedDatabase {
  // Each validates its name, and connects to nothing.
  if (outboxTable !== undefined) createOutbox({ pool, table: outboxTable });
  if (keysTable !== undefined) postgresStore({ pool, table: keysTable });
  // `pg` takes what a pool's options omit from the variables of the process.
  const { PGHOST, PGPORT, PGDATABASE = '' } = process.env;
  const { connectionString, host = PGHOST || 'localhost', port = PGPORT || 5432, database = PGDATABASE } = pool.options;
  return {
    name: connectionString === undefined ? `${host}:${port}/${database}` : nameOfUrl(connectionString),
    pool,
    async tables() {
      const located = await locateTables(pool, schema);
      return { outbox: outboxTable ?? located.outbox, keys: keysTable ?? located.keys };
    },
  };
}

export function nameOfUrl(connectionString: string): string {
  const url = URL.parse(connectionString);
  return url ? `${url.host}${url.pathname}` : 'Postgres';
}

/** For a validated name. Without a schema it is in `public`. */
export const quoted = (table: string): string =>
  `"${table.includes('.') ? table.replace('.', '"."') : `public"."${table}`}"`;

export async function hasTable(pool: Pool, table: string): Promise<boolean> {
  return (await pool.query('SELECT to_regclass($1) IS NOT NULL AS found', [quoted(table)])).rows[0].found;
}
