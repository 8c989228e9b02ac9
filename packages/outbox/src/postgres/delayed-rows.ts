/**
 * The statements that relays and operators run on the table of delayed rows. They are added to requests that are made anyway, and those
 * must succeed even if the table is missing, because its migration is optional. So they are DO blocks, which can check for the table first.
 * A DO block cannot return rows, so each leaves its result in a setting, which the next statement selects.
 *
 * A DO block is also planned anew each time. So once one has found the table usable, plain SQL stands in for it until that SQL is refused.
 */

import type { TableNames } from './names.ts';
import type { Results } from './run-statements.ts';
import { recordColumns } from './write-statements.ts';

/** Limits on the due rows that one request moves into the outbox. The last row may exceed `maxBytes`. */
export interface MoveLimits {
  readonly maxRows: number;
  readonly maxBytes: number;
}

export interface Moved {
  readonly rows: number;
  /** Whether the move stopped at a limit, so that more rows may be due. */
  readonly hasMore: boolean;
  /** Whether there are delayed events, but the database role lacks the privileges to move them. */
  readonly isDenied: boolean;
  /** Whether the table could be used and had no row to move, so that {@link needsMoveSql} can replace the next move. */
  readonly isNoneDue: boolean;
}

const result = `'sendonce.delayed'`;
/** Delayed rows are counted exactly only up to this number. Counting more would cost more than all the other statistics together. */
export const maxCounted = 10_000;

/**
 * Returns statements that run `body` if the table of delayed rows exists and the role may use it. They do not wait for the table's lock:
 * TRUNCATE locks tables in any order, so waiting could deadlock, and maintenance of this table must not stop the outbox.
 */
function ifUsable({ delayed }: TableNames, mode: string, isAllowed: string, body: string): string[] {
  // A role that may not use the table should be warned only if delayed rows are waiting. The server's row estimate is used to tell, because
  // it is the only source that needs neither a privilege nor a lock.
  return block(`IF to_regclass('${delayed}') IS NULL THEN outcome := 'absent';
    ELSIF NOT (${isAllowed}) THEN
      outcome := CASE WHEN pg_stat_get_live_tuples(to_regclass('${delayed}')) > 0 THEN 'denied' ELSE 'unknown' END;
    ELSE
      BEGIN LOCK ${delayed} IN ${mode} MODE NOWAIT;
      EXCEPTION WHEN lock_not_available OR undefined_table THEN outcome := 'unknown'; END;
      IF outcome = '0' THEN ${body} END IF;
    END IF;`);
}

/**
 * Returns a DO block that runs `body`, and a SELECT of its result. `body` may set the variable `outcome` to a row count, or to a word that
 * says why there is no count.
 */
function block(body: string): string[] {
  return [
    `DO $delayed$ DECLARE outcome text := '0'; BEGIN ${body} PERFORM set_config(${result}, outcome, true); END $delayed$`,
    `SELECT current_setting(${result}) AS outcome`,
  ];
}

const may = (table: string, ...privileges: readonly string[]): string =>
  privileges.map((each) => `has_table_privilege(to_regclass('${table}'), '${each}')`).join(' AND ');

const mayMove = ({ delayed, rows }: TableNames): string =>
  `${may(delayed, 'SELECT', 'UPDATE', 'DELETE')} AND ${may(rows, 'INSERT')}`;

const dueRows = ({ delayed }: TableNames): string =>
  `FROM ${delayed} WHERE due_at <= statement_timestamp() ORDER BY due_at, position`;

/**
 * Returns a SQL condition that {@link moveDueSql} has something to move or to report. It reads only due entries of the index, even with a
 * plan that was made for an empty table. With `min(due_at)`, such a plan would read every entry.
 */
export const needsMoveSql = (names: TableNames): string =>
  `((SELECT true ${dueRows(names)} LIMIT 1) IS NOT NULL OR NOT (${mayMove(names)}))`;

const outcomeOf = (results: Results): string => results.at(-1)![0]!.outcome!;

/**
 * Returns SQL that moves the delayed rows that meet `condition` into the outbox, in the order of their due times. One statement deletes and
 * inserts, so a row is always in exactly one of the tables. If the role may use the ID sequence, the rows get their final IDs at once,
 * which saves running the trigger.
 */
function moveSql({ delayed, rows, ids }: TableNames, condition: string, outcome: string): string {
  const move = (columns: string, values: string): string => `WITH moved AS (
      DELETE FROM ${delayed} WHERE ${condition} RETURNING *
    ), added AS (
      INSERT INTO ${rows} (${recordColumns}${columns})
      SELECT ${recordColumns}${values} FROM (SELECT * FROM moved ORDER BY due_at, position) ordered
    ) SELECT ${outcome} INTO outcome FROM moved;`;
  return `IF has_sequence_privilege('${ids}', 'USAGE') THEN ${move(', id, created_at', `, nextval('${ids}'), clock_timestamp()`)}
    ELSE ${move('', '')} END IF;`;
}

const bytesOfRow = 'coalesce(octet_length(key), 0) + coalesce(octet_length(value), 0) + octet_length(headers)';

/**
 * Returns statements that move due rows into the outbox. They skip rows that an open transaction is replacing or cancelling.
 * {@link movedOf} reads their result.
 */
export function moveDueSql(names: TableNames, { maxRows, maxBytes }: MoveLimits): string[] {
  const due = dueRows(names);
  const selection = `SELECT ctid FROM (
      SELECT ctid, sum(bytes) OVER (ORDER BY due_at, position ROWS UNBOUNDED PRECEDING) - bytes AS before FROM (
        SELECT ctid, due_at, position, ${bytesOfRow} AS bytes ${due} LIMIT ${maxRows} FOR UPDATE SKIP LOCKED
      ) locked
    ) next WHERE before < ${maxBytes}`;
  const outcome = `count(*) || CASE WHEN count(*) = ${maxRows} OR sum(${bytesOfRow}) >= ${maxBytes} THEN '+' ELSE '' END`;
  const body = `PERFORM ${due} LIMIT 1; IF FOUND THEN ${moveSql(names, `ctid = ANY (ARRAY(${selection}))`, outcome)} END IF;`;
  return ifUsable(names, 'ROW EXCLUSIVE', mayMove(names), body);
}

/**
 * Returns statements that move every delayed row into the outbox, due or not. Unlike those of a relay, they wait for locks, and fail if the
 * table is missing. {@link movedOf} reads their result.
 */
export function moveAllSql(names: TableNames): string[] {
  return block(moveSql(names, 'true', 'count(*)'));
}

export function movedOf(results: Results): Moved {
  const outcome = outcomeOf(results);
  return {
    rows: Number.parseInt(outcome, 10) || 0,
    hasMore: outcome.endsWith('+'),
    isDenied: outcome === 'denied',
    isNoneDue: outcome === '0',
  };
}

/** Returns the result of a request that has only evaluated {@link needsMoveSql}. If that was true, the next request must move. */
export function lookedAt(needsMove: boolean): Moved {
  return { rows: 0, hasMore: needsMove, isDenied: false, isNoneDue: !needsMove };
}

/** Returns a subquery that counts the delayed rows up to `maxCounted`. It starts at the latest due time, since moved rows leave dead index entries at the other end. */
export const boundedCountSql = ({ delayed }: TableNames): string =>
  `(SELECT count(*) AS counted FROM (SELECT FROM ${delayed} ORDER BY due_at DESC LIMIT ${maxCounted}) latest)`;

/**
 * Returns statements that count the delayed rows, up to `maxCounted`. For a larger table, the server's statistics are used instead, or the
 * last vacuum's estimate if a crash has reset the statistics. {@link countOf} reads the result.
 */
export function countSql(names: TableNames): string[] {
  const body = `SELECT CASE WHEN counted < ${maxCounted} THEN counted WHEN live >= counted THEN live ELSE greatest(counted, reltuples::bigint) END
    INTO outcome FROM pg_class, pg_stat_get_live_tuples(oid) live, ${boundedCountSql(names)} bounded
    WHERE oid = '${names.delayed}'::regclass;`;
  return ifUsable(names, 'ACCESS SHARE', may(names.delayed, 'SELECT'), body);
}

/** Returns the number of delayed rows from the results of {@link countSql}, or `null` if their table could not be read. */
export function countOf(results: Results): number | null {
  const outcome = outcomeOf(results);
  return outcome === 'absent' ? 0 : /^\d+$/.test(outcome) ? Number(outcome) : null;
}

/** Whether the results of {@link countSql} show that {@link boundedCountSql} works, and counts every row. */
export const isCountExact = (results: Results): boolean => Number(outcomeOf(results)) < maxCounted;
