import { PGliteDatabase, PgDatabase, type PostgresPool, type SqlDatabase } from '@sendonce/postgres';
import { databaseError } from '../model/errors.ts';
import { maxTimeoutMs, responseMarginMs, type StatementKind, Timeouts } from './timeouts.ts';

/** The part of `pg`'s `Pool` that the outbox uses. */
export interface OutboxPool {
  query(config: { text: string }): Promise<unknown>;
}

/** The part of `PGlite` that the outbox uses. */
export interface OutboxPGlite {
  exec(sql: string): Promise<unknown>;
}

/** A result row. The outbox selects every column as text, so that the application's type parsers do not matter. */
export type Row = Readonly<Record<string, string | null>>;

/**
 * Runs statements in one transaction, and resolves to the rows of each. They travel in one message of the simple protocol, so the server
 * never holds row locks while it waits for a frozen client, and PgBouncer needs no session. `kind` selects their timeout; with `null` they
 * get the longest.
 */
export type RunStatements = (kind: StatementKind | null, ...statements: readonly string[]) => Promise<Results>;

export type Results = readonly (readonly Row[])[];

/** The settings of every request. A queue table's statistics are always out of date, so the planner is forced to use the indexes. */
const settings = [
  'SET TRANSACTION ISOLATION LEVEL READ COMMITTED',
  'SET LOCAL search_path = pg_catalog, pg_temp',
  'SET LOCAL enable_seqscan = off',
  'SET LOCAL enable_bitmapscan = off',
  'SET LOCAL jit = off',
];

function batchesOn(database: SqlDatabase<unknown>): RunStatements {
  const timeouts = database.isRemote ? new Timeouts(database) : null;
  return async (kind, ...statements) => {
    const query = (timeoutMs: number): Promise<unknown> =>
      database.script(
        [...settings, `SET LOCAL statement_timeout = ${timeoutMs}`, ...statements].join(';\n'),
        timeoutMs + responseMarginMs,
      );
    try {
      const results = await (kind === null || timeouts === null ? query(maxTimeoutMs) : timeouts.run(kind, query));
      return (results as Results).slice(-statements.length);
    } catch (error) {
      throw databaseError(error);
    }
  };
}

export function poolDatabase(pool: OutboxPool): RunStatements {
  return batchesOn(PgDatabase.of(pool as OutboxPool & PostgresPool));
}

export function pgliteDatabase(db: OutboxPGlite): RunStatements {
  return batchesOn(new PGliteDatabase(db));
}

/**
 * Returns a SQL expression for any text, since the simple protocol has no parameters. The text is written in hexadecimal, so that it cannot
 * break out of its literal, whatever the server's settings.
 */
export function textLiteral(text: string): string {
  return `convert_from(decode('${Buffer.from(text).toString('hex')}', 'hex'), 'UTF8')`;
}
