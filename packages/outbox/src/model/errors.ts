import { SendonceError } from '@sendonce/producer-core';
import { inOneLine } from '@sendonce/producer-core/transport';

export function noTransactionError(): SendonceError {
  return new SendonceError(
    'outbox.add needs an open transaction, or the record would not commit with your other writes. Pass the client that ran BEGIN, or the object that your ORM gives its transaction callback, and await add before the transaction ends. Nothing was written.',
    { code: 'OUTBOX_NO_TRANSACTION' },
  );
}

/** SQLSTATE undefined_table and invalid_schema_name. */
const missing: readonly unknown[] = ['42P01', '3F000'];

interface QueryError {
  readonly code?: unknown;
  /** Drizzle's. Its own message quotes the records. */
  readonly cause?: QueryError;
  /** Prisma's. */
  readonly meta?: {
    readonly code?: unknown;
    readonly driverAdapterError?: { readonly cause?: { readonly originalCode?: unknown } };
  };
}

/** `undefined` for any other failure: `add` passes those on unchanged, since callers' retry logic depends on them. */
export function notMigratedError(cause: unknown): SendonceError | undefined {
  const given = (cause ?? {}) as QueryError;
  const error = given.code === undefined ? (given.cause ?? given) : given;
  const codes = [error.code, error.meta?.code, error.meta?.driverAdapterError?.cause?.originalCode];
  if (!codes.some((code) => missing.includes(code))) return undefined;
  return new SendonceError(
    `The outbox tables are missing: ${reasonOf(error)}. Create their schema if necessary, and run outbox.ensureSchema().`,
    { code: 'OUTBOX_NOT_MIGRATED', cause },
  );
}

/** For the outbox's own statements. */
export function databaseError(cause: unknown): SendonceError {
  const message = `An outbox statement failed: ${reasonOf(cause)}. Check the database and its grants.`;
  return notMigratedError(cause) ?? new SendonceError(message, { code: 'OUTBOX_DATABASE', retriable: true, cause });
}

export function codeOf(error: Error): string {
  return error instanceof SendonceError ? error.code : 'INTERNAL';
}

export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return 'unknown error';
  // A failed connection to a host with several addresses has a code and no message.
  return inOneLine(error.message || String((error as { readonly code?: unknown }).code ?? error.name), 500);
}
