import {
  type FrequentRead,
  PGliteDatabase,
  PgDatabase,
  type PostgresPool,
  type SqlDatabase,
  type Statement,
} from '@sendonce/postgres';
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
 *
 * If the last statement is a {@link Template}, it must be a SELECT, and the others may only lock its tables. Where the connection allows
 * that, it is prepared and runs without them, as long as it meets no lock.
 */
export interface RunStatements {
  (kind: StatementKind | null, ...statements: readonly Sql[]): Promise<Results>;
  /**
   * Runs a SELECT that usually makes a costlier request needless. Resolves to `null` if that request must be made instead: when a table is
   * locked, missing or forbidden, or when such a refusal would cost the application a connection.
   *
   * Postgres logs each refused SELECT as an error, such as a lock timeout. That makes one or two harmless lines for each running relay.
   */
  tryRead?(kind: StatementKind, select: Template): Promise<readonly Row[] | null>;
  /** Whether templates are prepared. They are not behind a pooler, or on PGlite. */
  preparesReads?(): boolean;
}

export type Sql = string | Template;

/** Returns SQL that differs only in its values from one request to the next. `parameter` returns the SQL for a value. */
export type Template = (parameter: Parameter) => string;

/** Returns the SQL for a value, which must contain neither a quote nor a backslash. The SQL has no type, and so needs a cast. */
export type Parameter = (value: string | number) => string;

export type Results = readonly (readonly Row[])[];

export const literal: Parameter = (value) => `'${value}'`;

/** The settings of every request. A queue table's statistics are always out of date, so the planner is forced to use the indexes. */
const settings = { search_path: 'pg_catalog, pg_temp', enable_seqscan: 'off', enable_bitmapscan: 'off', jit: 'off' };

const scriptSettings = [
  'SET TRANSACTION ISOLATION LEVEL READ COMMITTED',
  ...Object.entries(settings).map(([name, value]) => `SET LOCAL ${name} = ${value}`),
];

/** The further settings of a prepared read. */
const preparedSettings = {
  // Postgres would otherwise plan a statement with a LIMIT again for each value.
  plan_cache_mode: 'force_generic_plan',
  // The plan may be made for an empty table, and then meet a backlog.
  enable_sort: 'off',
  // Waiting for one table's lock while holding another's could deadlock. The read gives up instead, and is repeated as a script.
  lock_timeout: '1ms',
};

const giveUpOnLock = `SET LOCAL lock_timeout = '${preparedSettings.lock_timeout}'`;

/**
 * A statement that makes the settings of a prepared read. Its parameter is the timeout. It returns no row, which would be almost half of
 * the response to an empty poll.
 */
const selectSettings = `SELECT WHERE pg_catalog.concat(${Object.entries({ ...settings, ...preparedSettings })
  .map(([name, value]) => `pg_catalog.set_config('${name}', '${value}', true)`)
  .join(', ')}, pg_catalog.set_config('statement_timeout', $1, true)) IS NULL`;

function scriptOf(statements: readonly Sql[], timeoutMs: number): string {
  const texts = statements.map((sql) => (typeof sql === 'string' ? sql : sql(literal)));
  return [...scriptSettings, `SET LOCAL statement_timeout = ${timeoutMs}`, ...texts].join(';\n');
}

function withParameters(template: Template): Statement {
  const values: (string | number)[] = [];
  return { sql: template((value) => `$${values.push(value)}`), values };
}

function frequentRead(select: Template, script: readonly Sql[], timeoutMs: number): FrequentRead {
  return {
    statements: () => [{ sql: selectSettings, values: [timeoutMs] }, withParameters(select)],
    script: () => scriptOf(script, timeoutMs),
  };
}

async function send(database: SqlDatabase<unknown>, statements: readonly Sql[], timeoutMs: number): Promise<unknown> {
  const waitMs = timeoutMs + responseMarginMs;
  const last = statements.at(-1)!;
  if (database.read === undefined || typeof last === 'string')
    return database.script(scriptOf(statements, timeoutMs), waitMs);
  const rows = await database.read(frequentRead(last, statements, timeoutMs), waitMs);
  return statements.map((sql) => (sql === last ? rows : []));
}

function batchesOn(database: SqlDatabase<unknown>): RunStatements {
  const timeouts = database.isRemote ? new Timeouts(database) : null;
  async function timed<T>(kind: StatementKind | null, query: (timeoutMs: number) => Promise<T>): Promise<T> {
    try {
      return await (kind === null || timeouts === null ? query(maxTimeoutMs) : timeouts.run(kind, query));
    } catch (error) {
      throw databaseError(error);
    }
  }
  const run: RunStatements = async (kind, ...statements) =>
    ((await timed(kind, (timeoutMs) => send(database, statements, timeoutMs))) as Results).slice(-statements.length);
  if (database.tryRead === undefined) return run;
  run.tryRead = (kind, select) =>
    timed(kind, (timeoutMs) =>
      database.tryRead!(frequentRead(select, [giveUpOnLock, select], timeoutMs), timeoutMs + responseMarginMs),
    ) as Promise<readonly Row[] | null>;
  run.preparesReads = () => database.preparesReads === true;
  return run;
}

export function poolDatabase(pool: OutboxPool): RunStatements {
  return batchesOn(PgDatabase.of(pool as OutboxPool & PostgresPool));
}

export function pgliteDatabase(db: OutboxPGlite): RunStatements {
  return batchesOn(new PGliteDatabase(db));
}
