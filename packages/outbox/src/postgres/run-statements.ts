import { PGliteDatabase, PgDatabase, type PostgresPool, type SqlDatabase } from '@sendonce/postgres';
import { databaseError } from '../model/errors.ts';
import { maxTimeoutMs, responseMarginMs, type StatementKind, Timeouts } from './timeouts.ts';

/** The part of `pg`'s `Pool` that is used. */
export interface OutboxPool {
  query(config: { text: string }): Promise<unknown>;
}

/** The part of `PGlite` that is used. */
export interface OutboxPGlite {
  exec(sql: string): Promise<unknown>;
}

/** Every column is selected as text, so that the application's type parsers do not matter. */
export type Row = Readonly<Record<string, string | null>>;

/**
 * Runs statements in one transaction, and resolves to the rows of each. They travel in one message of the simple protocol: the server
 * never waits for a frozen client while it holds row locks, and PgBouncer needs no session. Without a `kind` they get
 * the longest timeout.
 */
export type RunStatements = (kind: StatementKind | null, ...statements: readonly string[]) => Promise<Results>;

export type Results = readonly (readonly Row[])[];

/** The statistics of a queue table are always out of date, so the planner is left no choice but the indexes. */
const settings = [
  'SET TRANSACTION ISOLATION LEVEL READ COMMITTED',
  'SET LOCAL search_path = pg_catalog, pg_temp',
  'SET LOCAL enable_seqscan = off',
  'SET LOCAL enable_bitmapscan = off',
  'SET LOCAL jit = off',
];

function batchesOn(database: SqlDatabase<unknown>): RunStatements {
  const timeouts = database.isRemote ? new Timeouts() : null;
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

/** The simple protocol has no parameters. In hexadecimal, no text can end its literal, whatever the server's settings. */
export function textLiteral(text: string): string {
  return `convert_from(decode('${Buffer.from(text).toString('hex')}', 'hex'), 'UTF8')`;
}
