import {
  type ClientOf,
  type IsolationLevel,
  isolationLevels,
  PgDatabase,
  type PostgresClient,
  type PostgresPool,
  type SqlDatabase,
  Transactions,
} from '@sendonce/postgres';
import { choice, fail, given, wholeNumber } from '../model/option-values.ts';

/** The options of a store that concern its transactions. */
interface TransactionOptions {
  readonly isolationLevel?: IsolationLevel | undefined;
  readonly maxAttempts?: number | undefined;
  readonly maxTransactionMs?: number | undefined;
}

/** Returns the pool's database, on which handlers leave `reserved` connections free. */
export function databaseOfPool<Pool extends PostgresPool>(pool: Pool, reserved?: number): PgDatabase<ClientOf<Pool>> {
  // `ClientOf<Pool>` is the type of client that `connect` returns, but the compiler cannot infer that for a generic pool.
  const connectable = pool as PostgresPool as PostgresPool<PostgresClient & ClientOf<Pool>>;
  const database = PgDatabase.of<ClientOf<Pool>>(connectable);
  database.limiter.lowerTo(handlerLimit(database.size, reserved));
  return database;
}

function handlerLimit(size: number | null, reserved: number | undefined): number {
  if (size !== null)
    return size - wholeNumber('reservedConnections', reserved, Math.min(size - 1, Math.ceil(size / 5)), 0, size - 1);
  if (given(reserved) !== undefined) fail('reservedConnections', 'needs a pool that exposes its size as options.max');
  return Number.POSITIVE_INFINITY;
}

export function isolationLevelOf({ isolationLevel }: TransactionOptions): IsolationLevel | null {
  return (given(isolationLevel) ?? null) === null ? null : choice('isolationLevel', isolationLevel, isolationLevels);
}

/** Validates the options, and returns what runs the application's transactions on the database. */
export function openTransactions<Client>(
  database: SqlDatabase<Client>,
  options: TransactionOptions,
): Transactions<Client> {
  const { maxAttempts, maxTransactionMs } = options;
  return new Transactions(database, {
    isolationLevel: isolationLevelOf(options),
    maxAttempts: wholeNumber('maxAttempts', maxAttempts, 10, 1, Number.MAX_SAFE_INTEGER),
    maxTransactionMs:
      (given(maxTransactionMs) ?? null) === null
        ? null
        : wholeNumber('maxTransactionMs', maxTransactionMs, 0, 1, 2 ** 31 - 1),
  });
}
