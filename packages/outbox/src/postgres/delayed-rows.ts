/**
 * The statements of relays and operators on the table of delayed rows. They join a request that is made anyway, which must succeed also
 * without that table: its migration is optional. Hence the DO blocks, which return their results in a setting.
 */

import type { TableNames } from './names.ts';
import type { Results } from './run-statements.ts';
import { recordColumns } from './write-statements.ts';

/** The last row may exceed `maxBytes`. */
export interface MoveLimits {
  readonly maxRows: number;
  readonly maxBytes: number;
}

export interface Moved {
  readonly rows: number;
  /** Whether a limit was reached. */
  readonly hasMore: boolean;
  /** Whether delayed events are in use, and this role may not move them. */
  readonly isDenied: boolean;
}

const result = `'sendonce.delayed'`;
/** Above this, counting would cost more than the rest of a measurement. */
const maxCounted = 10_000;

/**
 * Runs `body` if the table exists and may be used. It does not wait for the table's lock: TRUNCATE takes locks in any order, and maintenance
 * of this table must not stop the outbox.
 */
function ifUsable({ delayed }: TableNames, mode: string, isAllowed: string, body: string): string[] {
  // The server's estimate is the one sign of use that takes neither a privilege nor a lock.
  return block(`IF to_regclass('${delayed}') IS NULL THEN NULL;
    ELSIF NOT (${isAllowed}) THEN
      outcome := CASE WHEN pg_stat_get_live_tuples(to_regclass('${delayed}')) > 0 THEN 'denied' ELSE 'unknown' END;
    ELSE
      BEGIN LOCK ${delayed} IN ${mode} MODE NOWAIT;
      EXCEPTION WHEN lock_not_available OR undefined_table THEN outcome := 'unknown'; END;
      IF outcome = '0' THEN ${body} END IF;
    END IF;`);
}

/** `body` may assign a number, or why there is none, to `outcome`. */
function block(body: string): string[] {
  return [
    `DO $delayed$ DECLARE outcome text := '0'; BEGIN ${body} PERFORM set_config(${result}, outcome, true); END $delayed$`,
    `SELECT current_setting(${result}) AS outcome`,
  ];
}

const may = (table: string, ...privileges: readonly string[]): string =>
  privileges.map((each) => `has_table_privilege(to_regclass('${table}'), '${each}')`).join(' AND ');

const outcomeOf = (results: Results): string => results.at(-1)![0]!.outcome!;

/**
 * Moves the rows that meet `condition` into the outbox, in the order of their times. One statement removes and inserts,
 * so a row is in exactly one of the tables. As in `add`, a role that may use the sequence spares the trigger.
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

/** Skips the rows that an open transaction is replacing or cancelling. {@link movedOf} reads the result. */
export function moveDueSql(names: TableNames, { maxRows, maxBytes }: MoveLimits): string[] {
  const due = `FROM ${names.delayed} WHERE due_at <= statement_timestamp() ORDER BY due_at, position`;
  const selection = `SELECT ctid FROM (
      SELECT ctid, sum(bytes) OVER (ORDER BY due_at, position ROWS UNBOUNDED PRECEDING) - bytes AS before FROM (
        SELECT ctid, due_at, position, ${bytesOfRow} AS bytes ${due} LIMIT ${maxRows} FOR UPDATE SKIP LOCKED
      ) locked
    ) next WHERE before < ${maxBytes}`;
  const outcome = `count(*) || CASE WHEN count(*) = ${maxRows} OR sum(${bytesOfRow}) >= ${maxBytes} THEN '+' ELSE '' END`;
  const body = `PERFORM ${due} LIMIT 1; IF FOUND THEN ${moveSql(names, `ctid = ANY (ARRAY(${selection}))`, outcome)} END IF;`;
  const isAllowed = `${may(names.delayed, 'SELECT', 'UPDATE', 'DELETE')} AND ${may(names.rows, 'INSERT')}`;
  return ifUsable(names, 'ROW EXCLUSIVE', isAllowed, body);
}

/** Moves every row, due or not. Unlike a relay, it waits for locks, and fails without the table. {@link movedOf} reads the result. */
export function moveAllSql(names: TableNames): string[] {
  return block(moveSql(names, 'true', 'count(*)'));
}

export function movedOf(results: Results): Moved {
  const outcome = outcomeOf(results);
  return { rows: Number.parseInt(outcome, 10) || 0, hasMore: outcome.endsWith('+'), isDenied: outcome === 'denied' };
}

/**
 * Counts from the latest row, since the dead ones are at the other end. A large table has its size from the server's statistics, or from the
 * last vacuum once a crash has reset those. {@link countOf} reads the result.
 */
export function countSql(names: TableNames): string[] {
  const body = `SELECT CASE WHEN counted < ${maxCounted} THEN counted WHEN live >= counted THEN live ELSE greatest(counted, reltuples::bigint) END
    INTO outcome FROM pg_class, pg_stat_get_live_tuples(oid) live,
      (SELECT count(*) AS counted FROM (SELECT FROM ${names.delayed} ORDER BY due_at DESC LIMIT ${maxCounted}) latest) bounded
    WHERE oid = '${names.delayed}'::regclass;`;
  return ifUsable(names, 'ACCESS SHARE', may(names.delayed, 'SELECT'), body);
}

/** `null` if the table cannot be read. */
export function countOf(results: Results): number | null {
  return /^\d+$/.test(outcomeOf(results)) ? Number(outcomeOf(results)) : null;
}
