import {
  type AnyErrorCode,
  ConfigError,
  labelOf,
  quotingError,
  reasonOf,
  SendonceError,
  withSummary,
} from '@sendonce/foundation';
import { explain, insufficientPrivilege, missingPrivilege, ownRefusal, PgDatabase, sqlState } from '@sendonce/postgres';
import { clusterText, type KafkaCluster } from './home.ts';
import type { FailedRow } from './rows.ts';

export function unconfirmedError(): SendonceError {
  return new SendonceError(
    'Postgres did not confirm that the event was written. Roll the transaction back, and check for a trigger on the outbox, or a setting of your database library that changes results.',
    { code: 'OUTBOX_DATABASE' },
  );
}

/** Explains the failure of an outbox write in a transaction that sendonce commits. */
export function writeError(cause: unknown): unknown {
  return refusedWriteError(cause) ?? explain(cause);
}

/** The text that the statement which schedules rows casts to a boolean, in order to fail with the SQLSTATE invalid_text_representation. */
export const otherRecordKey = 'a delayed event has another record key';

/** Returns our own error for a write that has failed for one of the outbox's reasons, or else `undefined`. */
export function refusedWriteError(cause: unknown): SendonceError | undefined {
  const { error, codes } = driverErrorIn(cause);
  if (codes.includes('22P02') && String(error.message).includes(otherRecordKey)) return otherRecordKeyError();
  return notMigratedError(cause);
}

export function otherRecordKeyError(): ConfigError {
  return new ConfigError(
    "A delayed event has the topic and idempotency key of a waiting one, but another record key, so it may be somebody else's. Roll the transaction back. Give each event its own idempotency key, or set dedup.tenant in the topic's definition. To change an event's record key, cancel the event first.",
    ['key', 'idempotencyKey'],
  );
}

export function rescheduledError(topic: string): ConfigError {
  return new ConfigError(
    `The handler has scheduled an event for topic "${topic}" under the idempotency key that it is handling, so its consumer would skip that event as a duplicate. Give each occurrence its own idempotency key, such as one with its number.`,
    ['idempotencyKey'],
  );
}

export function ambiguousCancelError(): ConfigError {
  return new ConfigError(
    "A tenant's delayed event has this idempotency key, or events of several topics do, so none was cancelled. Pass { topic, tenant } to cancel, or { topic } if the topic has no dedup.tenant.",
    ['topic', 'tenant'],
  );
}

/** The SQLSTATEs undefined_table and invalid_schema_name, which mean that the outbox has not been migrated. */
const missing: readonly unknown[] = ['42P01', '3F000'];

interface QueryError {
  readonly code?: unknown;
  readonly message?: unknown;
  /** Drizzle puts the driver's error here. Drizzle's own message is not used, because it quotes the records. */
  readonly cause?: QueryError;
  /** Prisma puts the SQLSTATE here. */
  readonly meta?: {
    readonly code?: unknown;
    readonly driverAdapterError?: { readonly cause?: { readonly originalCode?: unknown } };
  };
}

/** Returns the driver's error inside an ORM's, and the values that may be its SQLSTATE. */
function driverErrorIn(cause: unknown): { readonly error: QueryError; readonly codes: readonly unknown[] } {
  const given = (cause ?? {}) as QueryError;
  const error = given.code === undefined ? (given.cause ?? given) : given;
  return { error, codes: [error.code, error.meta?.code, error.meta?.driverAdapterError?.cause?.originalCode] };
}

/**
 * Returns an `OUTBOX_NOT_MIGRATED` error if a statement failed for a missing table or schema, or else `undefined`. `add` passes other
 * errors on unchanged, because its callers' retry logic depends on them.
 */
function notMigratedError(cause: unknown): SendonceError | undefined {
  const { error, codes } = driverErrorIn(cause);
  if (!codes.some((code) => missing.includes(code))) return undefined;
  const describe = (quote: string): string => `A part of the outbox is missing: ${quote}. Run outbox.ensureSchema().`;
  return quotingError(describe, reasonOf(error), { code: 'OUTBOX_NOT_MIGRATED', cause });
}

/** Wraps the failure of a statement that the outbox runs on its own pool, such as a relay's or a migration. */
export function databaseError(cause: unknown): SendonceError {
  if (sqlState(cause) === ownRefusal) {
    return new SendonceError((cause as Error).message, { code: 'OUTBOX_NOT_MIGRATED', cause });
  }
  const isDenied = sqlState(cause) === insufficientPrivilege;
  const advice = PgDatabase.isFullPool(cause) ? '' : '. Check the database';
  const describe = (quote: string): string =>
    `An outbox statement failed: ${isDenied ? missingPrivilege(quote) : quote + advice}.`;
  const options = { code: 'OUTBOX_DATABASE', retriable: !isDenied, cause: PgDatabase.driverErrorOf(cause) } as const;
  return (
    notMigratedError(cause) ??
    withSummary(new SendonceError(describe(reasonOf(cause)), options), describe(labelOf(cause)))
  );
}

/** Whether one of the outbox's own statements failed for a missing table or privilege. */
export function isSetupError(error: unknown): error is SendonceError {
  return error instanceof SendonceError && [...missing, insufficientPrivilege].includes(sqlState(error.cause));
}

export function otherClusterError(table: string, recorded: KafkaCluster, own: KafkaCluster): SendonceError {
  return withSummary(
    new SendonceError(
      `The outbox ${table} belongs to the Kafka cluster ${clusterText(recorded)}, and its events must not go to ${clusterText(own)}. Check the database URL and the brokers: each deployment needs its own database, or its own option schema. If the service has moved to this cluster, run "sendonce adopt --moved". If the database is a copy for another environment, run "sendonce adopt --copy", which deletes the original's events from it.`,
      { code: 'CLUSTER_MISMATCH' },
    ),
  );
}

export function copiedOutboxError(table: string, database: string): SendonceError {
  return withSummary(
    new SendonceError(
      `The outbox ${table} was copied from the database ${JSON.stringify(database)} with unsent events, which the original may send or cancel too. Check the database URL. If this database replaces the original, run "sendonce adopt --moved". If it is for another environment, run "sendonce adopt --copy", which deletes those events from it.`,
      { code: 'OUTBOX_COPIED' },
    ),
  );
}

export function unrecordedHomeError(table: string): SendonceError {
  return new SendonceError(
    `The outbox ${table} does not keep what is written to its home table. Remove any trigger or row security policy from that table.`,
    { code: 'OUTBOX_DATABASE' },
  );
}

export function rowFailedError(row: FailedRow): SendonceError {
  return new SendonceError(
    `The outbox cannot be flushed: row ${row.id} for topic ${row.topic} has failed, and holds back the later rows of its key. Fix the cause and call outbox.retry(), or outbox.discard({ id: '${row.id}' }). ${row.code}: ${row.reason}`,
    { code: 'OUTBOX_ROW_FAILED' },
  );
}

export function flushTimeoutError(timeoutMs: number, reason: string): SendonceError {
  return new SendonceError(
    `The outbox was not flushed within ${timeoutMs} ms. Its rows are kept, and are still being published. ${reason}`,
    { code: 'OUTBOX_FLUSH_TIMEOUT', retriable: true },
  );
}

export function relayClosedError(): SendonceError {
  return new SendonceError(
    'The relay was closed before the outbox was flushed. Any rows are kept for another relay. Await flush() before close().',
    { code: 'OUTBOX_RELAY_CLOSED' },
  );
}

export function withdrawnError(): SendonceError {
  return new SendonceError('The relay has withdrawn the record. Its row stays in the outbox, and is sent again.', {
    code: 'WITHDRAWN',
    retriable: true,
  });
}

export function codeOf(error: Error): AnyErrorCode {
  return error instanceof SendonceError ? error.code : 'INTERNAL';
}
