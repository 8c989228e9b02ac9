import { ArrayParameter } from './array-parameter.ts';

export type Value = string | number | null | ArrayParameter;

/** One of our own statements. Without `values` it may be a script of several, if it is sent only with others that have none. */
export interface Statement {
  readonly sql: string;
  readonly values?: readonly Value[] | undefined;
  /**
   * It may be prepared, so its plan must not depend on its values or on a table's size. Before Postgres 15.5, any prepared statement but BEGIN
   * may take the transaction's snapshot.
   */
  readonly isFrequent?: boolean | undefined;
}

export type Row = Readonly<Record<string, unknown>>;

/** Runs a statement, and resolves to its rows. */
export type Query = (sql: string, values?: readonly Value[], timeoutMs?: number) => Promise<readonly Row[]>;

/** The rows of each statement that succeeded. After a failure, the later statements were not run. */
export interface Response {
  readonly results: readonly (readonly Row[])[];
  /** `null` if all succeeded. */
  readonly error: unknown;
}

/**
 * How the results of our own statements are read, by type OID. Applications change the parsers of their driver (JSON as text, numbers as
 * strings or decimals), and that must affect only their own queries.
 */
export const resultParsers: Readonly<Record<number, (text: string) => unknown>> = {
  /* bool */ 16: (text) => text === 't',
  /* int4 */ 23: Number,
  /* text */ 25: String,
  /* json */ 114: (text) => JSON.parse(text),
  /* float8 */ 701: Number,
};

export type Results = readonly (readonly Row[])[];

/** @throws the driver's error. */
export function resultsOf({ results, error }: Response): Results {
  if (error !== null) throw error;
  return results;
}

/** Roles, of which a service may have one for each tenant, are the only unbounded source. */
const maxMemoized = 100;

/** Gives the same statements for the same key, so that they are built and encoded once. */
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

/** A comment at the end of one statement must not hide the next. */
export function scriptOf(statements: readonly Statement[]): string {
  return statements.map(({ sql }) => sql).join('\n; ');
}

/** For a driver that takes parameters only for a single statement: each with values, and a script for those between. */
export function requestsOf(statements: readonly Statement[]): { sql: string; values: unknown[] | undefined }[] {
  const requests = [];
  for (let at = 0, end = 1; at < statements.length; at = end++) {
    const values = statements[at]!.values?.map((value) => (value instanceof ArrayParameter ? value.values : value));
    while (values === undefined && end < statements.length && statements[end]!.values === undefined) end++;
    requests.push({ sql: scriptOf(statements.slice(at, end)), values });
  }
  return requests;
}

/** Keeps Pgpool-II from sending a statement to a standby. */
export const onPrimary = '/*NO LOAD BALANCE*/';
