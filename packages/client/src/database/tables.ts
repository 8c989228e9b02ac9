import { reasonOf, SendonceError } from '@sendonce/foundation';
import { type FieldReader, fail } from '@sendonce/foundation/option-reader';
import {
  DevDatabaseError,
  insufficientPrivilege,
  isIdentifier,
  PgDatabase,
  StoreSetupError,
  sqlState,
} from '@sendonce/postgres';
import { type Postgres, selectRow } from './postgres.ts';

/** The `table` options of the outbox and of the Postgres store. */
export interface ClientTables {
  readonly outbox: string;
  readonly keys: string;
  /** Whether the tables exist both in the schema `sendonce` and in `public`. The client would then ignore those in `public`. */
  readonly inBothSchemas: { readonly outbox: boolean; readonly keys: boolean };
}

export const readSchema: FieldReader<string> = (given, field) =>
  isIdentifier(given) && !given.startsWith('pg_')
    ? given
    : fail(
        field,
        'the name of a Postgres schema: at most 63 letters, digits and underscores, not starting with pg_',
        given,
      );

/** Returns a subquery that lists which of the schemas `public` and `sendonce` have a table matching the regular expression `table`. */
const schemasOf = (table: string): string =>
  `(SELECT coalesce(string_agg(DISTINCT nspname::text, ','), '') FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
    WHERE relname ~ '^${table}$' AND nspname IN ('public', 'sendonce'))`;

/**
 * Chooses `public` only if it alone has the table. If both have it, the one in `sendonce` is in use, since the client would not have
 * created it beside an existing one in `public`.
 */
const schemaIn = (schemas: string): string => (schemas === 'public' ? 'public' : 'sendonce');

/**
 * Finds a client's tables. They are in the schema `sendonce`, because `drizzle-kit push` and `prisma db push` drop unknown tables from
 * `public`. Tables that already exist in `public` stay in use, unless `schema` names another schema.
 * @throws {SendonceError} `POSTGRES_UNAVAILABLE`
 */
export async function locateTables(postgres: Postgres, schema?: string): Promise<ClientTables> {
  if (schema !== undefined) readSchema(schema, 'schema');
  const sql = `SELECT ${schemasOf('sendonce_outbox')} AS outbox, ${schemasOf('sendonce_dedup_(state|keys_[0-2])')} AS keys`;
  try {
    const { outbox, keys } = await selectRow(postgres, sql, 30_000);
    return {
      outbox: `${schema ?? schemaIn(outbox!)}.sendonce_outbox`,
      keys: `${schema ?? schemaIn(keys!)}.sendonce_dedup`,
      inBothSchemas: { outbox: !schema && outbox!.includes(','), keys: !schema && keys!.includes(',') },
    };
  } catch (cause) {
    if (cause instanceof DevDatabaseError) throw cause;
    if (sqlState(cause) === insufficientPrivilege) {
      const message = `The Postgres role lacks a privilege: ${reasonOf(cause)}. Grant it CONNECT on the database.`;
      throw new StoreSetupError(message, { cause });
    }
    const advice = PgDatabase.isFullPool(cause)
      ? ''
      : " Check that it is running, and the pool's settings (PGHOST, PGUSER, PGPASSWORD, PGDATABASE).";
    throw new SendonceError(`Cannot query Postgres: ${reasonOf(cause)}.${advice}`, {
      code: 'POSTGRES_UNAVAILABLE',
      retriable: true,
      cause: PgDatabase.driverErrorOf(cause),
    });
  }
}
