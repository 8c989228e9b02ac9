// How long Postgres keeps call records.
//
// A call that is in doubt, or whose result no committed run has received, may have moved money. If its record expired, a replay would pay
// again, and nobody would be told. So an event's records stay while one of its calls is unsettled, and expire only if all were refused.
//
// 1. An unsettled call's state row has a `recorded_at` in the far future. The cleanup therefore passes over it at once.
//    `keep` gives that time to the rows that 0.12.0 has written.
// 2. Such a record outlives its event's idempotency key, which is the usual sign that the event was handled. So the handler's commit adds
//    `handledAtMs` to the states that it leaves behind.
// 3. Once the idempotency key has expired, a new event may use it. That event must neither get the old result nor conflict with the old
//    payload. So its first look-up moves the handled event's rows to a namespace of their own, where they wait for an operator.

import { statePrefix } from '../model/call-rows.ts';
import type { TableNames } from './names.ts';
import { inMs, readClocks } from './retention.ts';

/** Not `infinity`, which some tools that copy a database cannot read. */
export const untilSettled = "'9999-01-01 00:00:00+00'::timestamptz";

export const handledMark = '{"handledAtMs":';
const prefix = `pg_catalog.chr(${statePrefix.charCodeAt(0)})`;

/** Whether this is the state row of a call whose event has been handled. Unlike the event's idempotency key, this sign does not expire. */
export function showsHandled({ name, result }: { readonly name: string; readonly result: string | null }): boolean {
  return name.startsWith(statePrefix) && result!.startsWith(handledMark);
}

/** Returns the namespace of a row's event, from which its call key derives. It differs from the row's own if the row was set aside. */
export function eventNamespaceOf(stored: string): string {
  return stored.startsWith(statePrefix) ? stored.slice(stored.indexOf(' ') + 1) : stored;
}

/**
 * SQL for whether `row` is the state of an unsettled call. A commit deletes the results that it has received, so every stored result
 * counts. The state is searched as text, since Postgres cannot parse JSON that has an escaped NUL.
 */
export function isUnsettledState(calls: string, row: string): string {
  return `starts_with(${row}.name, ${prefix}) AND (strpos(${row}.result, '"isInDoubt":true') > 0 OR EXISTS (
    SELECT FROM ${calls} WHERE key = ${row}.key AND namespace = ${row}.namespace AND name = substr(${row}.name, 2) OFFSET 0))`;
}

/** The names are qualified, for use under the application's search_path. */
const withHandledMark = (atMs: string): string =>
  `pg_catalog.concat('${handledMark}', ${atMs}, ',', pg_catalog.substr(result, 2))`;

export interface KeptCallStatements {
  /** Runs in the handler's transaction. Parameters: $1 namespace, $2 key in hexadecimal, $3 the time in ms. */
  readonly markHandled: string;
  /**
   * Moves the rows of an event that was handled more than a retention ago, unless 0.12.0 has mixed a new event's calls with them.
   * Parameters: $1 namespace, $2 key in hexadecimal.
   */
  readonly setAside: string;
  /** Gives the unsettled calls that 0.12.0 has recorded the far-future time, and `handledAtMs` if their event's key exists. */
  readonly keep: string;
  /** Returns SQL that deletes the records of events whose calls were all refused, a retention after their last write. */
  expire(): string;
}

export function keptCallStatementsFor({ calls, keys, state }: TableNames, ofOwnEvent: string): KeptCallStatements {
  const retention = `(SELECT retention_ms FROM ${state})`;
  const ofSameEvent = 'key = own.key AND namespace = own.namespace';
  const handledAtMs = `(SELECT ${inMs('processed_at')}::int8 FROM (${keys.map((table) => `SELECT processed_at FROM ${table} WHERE ${ofSameEvent}`).join(' UNION ALL ')}) AS found LIMIT 1)`;
  // The table has no index on the time, so the cleanup reads it once. This filter spares a kept row all further work.
  const statesBefore = (time: string): string => `own.recorded_at < ${time} AND starts_with(own.name, ${prefix})`;
  return {
    markHandled: `UPDATE ${calls} SET result = ${withHandledMark('$3::pg_catalog.text')}
WHERE ${ofOwnEvent} AND pg_catalog.starts_with(name, ${prefix}) AND NOT pg_catalog.starts_with(result, '${handledMark}')`,
    setAside: `UPDATE ${calls} SET namespace = ${prefix} || handled.at_ms || ' ' || namespace
FROM (SELECT max(CASE WHEN starts_with(result, '${handledMark}') THEN substring(result FROM '[0-9]+')::int8 END) AS at_ms,
  bool_and(starts_with(result, '${handledMark}')) AS is_whole FROM ${calls}
  WHERE namespace = $1::text AND key = decode($2::text, 'hex') AND starts_with(name, ${prefix})) AS handled
WHERE namespace = $1::text AND key = decode($2::text, 'hex') AND handled.is_whole
  AND handled.at_ms < ${inMs('clock_timestamp()')} - ${retention}`,
    keep: `UPDATE ${calls} AS own SET recorded_at = ${untilSettled},
  result = CASE WHEN ${handledAtMs} IS NULL OR starts_with(result, '${handledMark}') THEN result ELSE ${withHandledMark(handledAtMs)} END
WHERE ctid = ANY (ARRAY(
  SELECT ctid FROM ${calls} AS own WHERE ${statesBefore(untilSettled)} AND ${isUnsettledState(calls, 'own')} FOR UPDATE SKIP LOCKED))`,
    expire() {
      const cutOff = `(SELECT ${readClocks().earlier} - ${retention} * interval '1 ms')`;
      const keepsEvent = `other.recorded_at >= ${cutOff} OR NOT starts_with(other.name, ${prefix}) OR ${isUnsettledState(calls, 'other')}`;
      return `DELETE FROM ${calls} WHERE ctid = ANY (ARRAY(SELECT ctid FROM ${calls} AS own WHERE ${statesBefore(cutOff)}
  AND NOT EXISTS (SELECT FROM ${calls} AS other WHERE ${ofSameEvent} AND (${keepsEvent}) OFFSET 0) FOR UPDATE SKIP LOCKED))`;
    },
  };
}
