import { ArrayParameter } from './array-parameter.ts';

export type Value = string | number | null | ArrayParameter;

/**
 * A SQL statement that sendonce itself sends. `sql` may hold several statements, but only if no statement in the same request has `values`.
 */
export interface Statement {
  readonly sql: string;
  readonly values?: readonly Value[] | undefined;
  /**
   * Allows the statement to be prepared. Set it only if the best plan depends neither on the values nor on a table's size. Note that before
   * Postgres 15.5, any prepared statement other than BEGIN may take the transaction's snapshot.
   */
  readonly isFrequent?: boolean | undefined;
}

/** A transaction that only reads, in two forms whose last statements return the same rows. See `pg/frequent-read.ts`. */
export interface FrequentRead {
  /** Returns the SELECTs to prepare, which run at READ COMMITTED. Their SQL must rarely change, and at least one must have values. */
  statements(): readonly Statement[];
  /** Returns the script for connections that cannot prepare statements. */
  script(): string;
}

export type Row = Readonly<Record<string, unknown>>;

/** The rows of a question about the server itself, and who has answered it. */
export interface ServerAnswer {
  readonly rows: readonly Row[];
  readonly isStandby: boolean;
  /** Whether the connection is known to have reached Postgres without a pooler. */
  readonly isDirect: boolean;
}

/** Runs a statement, and resolves to its rows. */
export type Query = (sql: string, values?: readonly Value[], timeoutMs?: number) => Promise<readonly Row[]>;

/** The response to a request: the rows of each statement that succeeded. The statements after a failed one were not run. */
export interface Response {
  readonly results: readonly (readonly Row[])[];
  /** The error of the statement that failed, or `null` if all succeeded. */
  readonly error: unknown;
}

/**
 * The parsers for the results of our own statements, by type OID. The driver's parsers are not used, because applications change them (JSON
 * as text, numbers as strings or decimals), and that must affect only their own queries.
 */
export const resultParsers: Readonly<Record<number, (text: string) => unknown>> = {
  /* bool */ 16: (text) => text === 't',
  /* int4 */ 23: Number,
  /* text */ 25: String,
  /* json */ 114: (text) => JSON.parse(text),
  /* float8 */ 701: Number,
};

export type Results = readonly (readonly Row[])[];

/** Returns the rows of each statement in a response, or throws the driver's error if a statement failed. */
export function resultsOf({ results, error }: Response): Results {
  if (error !== null) throw error;
  return results;
}

/** The most keys that one `memoized` function caches. Only a cache keyed by role can grow this large, as with one role per tenant. */
const maxMemoized = 100;

/** Caches the statements that `make` builds for each key, so that they are built and encoded only once. */
export function memoized<Key, Made>(make: (key: Key) => Made): (key: Key) => Made {
  const made = new Map<Key, Made>();
  return (key) => {
    if (made.size === maxMemoized) made.clear();
    if (!made.has(key)) made.set(key, make(key));
    return made.get(key)!;
  };
}

export const commit: Statement = { sql: 'COMMIT', isFrequent: true };
export const rollback: Statement = { sql: 'ROLLBACK' };

/** Joins statements into one script. The line break before each semicolon ends a `--` comment, which would hide the next statement. */
export function scriptOf(statements: readonly Statement[]): string {
  return statements.map(({ sql }) => sql).join('\n; ');
}

/**
 * Returns a SQL expression for any text, since the simple protocol has no parameters. The text is written in hexadecimal, so that it cannot
 * break out of its literal, whatever the server's settings. `encoding` is SQL for the encoding in which Postgres reads the text's bytes.
 */
export function textLiteral(text: string, encoding = "'UTF8'"): string {
  return `convert_from(decode('${Buffer.from(text).toString('hex')}', 'hex'), ${encoding})`;
}

/**
 * Splits statements into requests, for a driver that accepts parameters only with a single statement. A statement with values gets a
 * request of its own, and consecutive statements without values share one script.
 */
export function requestsOf(statements: readonly Statement[]): { sql: string; values: unknown[] | undefined }[] {
  const requests = [];
  for (let at = 0, end = 1; at < statements.length; at = end++) {
    const values = statements[at]!.values?.map((value) => (value instanceof ArrayParameter ? value.values : value));
    while (values === undefined && end < statements.length && statements[end]!.values === undefined) end++;
    requests.push({ sql: scriptOf(statements.slice(at, end)), values });
  }
  return requests;
}

/** A SQL comment that keeps Pgpool-II from sending the statement after it to a standby. */
export const onPrimary = '/*NO LOAD BALANCE*/';
