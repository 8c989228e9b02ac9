import { SendonceError } from '@sendonce/producer-core';
import { reasonOf } from '../model/log.ts';
import { type Postgres, selectRow } from './postgres.ts';

/** The `table` options of the outbox and of the Postgres store. */
export interface ClientTables {
  readonly outbox: string;
  readonly keys: string;
}

/** Where both schemas have the table, the client's own is in use: it would not have been created beside the other. */
const schemaOf = (table: string): string =>
  `(SELECT coalesce(max(nspname::text), 'sendonce') FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
    WHERE relname = '${table}' AND nspname IN ('public', 'sendonce'))`;

/**
 * Finds a client's tables. They are in the schema `sendonce`, because `drizzle-kit push` and `prisma db push` drop unknown tables from
 * `public`. Those that already exist in `public` stay in use.
 * @throws {SendonceError} `POSTGRES_UNAVAILABLE`
 */
export async function locateTables(postgres: Postgres): Promise<ClientTables> {
  const sql = `SELECT ${schemaOf('sendonce_outbox')} AS outbox, ${schemaOf('sendonce_dedup_state')} AS keys`;
  try {
    const { outbox, keys } = await selectRow(postgres, sql, 30_000);
    return { outbox: `${outbox}.sendonce_outbox`, keys: `${keys}.sendonce_dedup` };
  } catch (cause) {
    throw new SendonceError(
      `Cannot query Postgres: ${reasonOf(cause)}. Check that it is running, and the pool's settings (PGHOST, PGUSER, PGPASSWORD, PGDATABASE).`,
      { code: 'POSTGRES_UNAVAILABLE', retriable: true, cause },
    );
  }
}
