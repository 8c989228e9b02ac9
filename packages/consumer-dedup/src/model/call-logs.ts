// How a lease store keeps the records of external calls. The lease keeps other runs out, and each write names the version that it
// replaces, which catches what the lease does not: a late result, an operator's change, or a run that has lost its lease.
//
// A run reads its event's log only if the key was claimed before. So while a call is unsettled, the store keeps both the log and the key,
// with its count of claims, however old they are.
//
// Once the event is handled, its key expires as usual, and a new event may use it. That event must neither get an old result nor conflict
// with the old payload. So its first call moves what the handled event has left to a namespace of its own, where it waits for an operator.
import { randomUUID } from 'node:crypto';
import type { PermitQuery } from '@sendonce/postgres';
import { type CallRow, callsIn, statePrefix } from './call-rows.ts';
import type { EventId } from './event-id.ts';

export interface LoggedRow extends CallRow {
  readonly recordedAtMs: number;
}

/** The records of one event's calls. */
export interface CallLog {
  /** Differs after each write. It is empty if there are no rows. */
  readonly version: string;
  /** The fencing token of the last claim under which a call's state was written. */
  readonly fence: number;
  /** How long the log and the event's key are kept once no call is unsettled. */
  readonly keepMs: number;
  /** `null` until the handler has returned. Then it names the calls that this has settled, if their rows are still there. */
  readonly settled: readonly string[] | null;
  /** When the event's key was marked as done. Unlike the key, this sign does not expire. */
  readonly handledAtMs?: number | undefined;
  readonly rows: readonly LoggedRow[];
}

export const noLog: CallLog = { version: '', fence: 0, keepMs: 0, settled: null, rows: [] };

export interface LogChange {
  readonly event: EventId;
  readonly from: CallLog;
  readonly to: CallLog;
}

/** The result of a change. It is the stored log if that is not the one which the change replaces, and then nothing was changed. */
export type ChangeResult = 'changed' | 'lease-lost' | CallLog;

/** The claim with which an event is marked as done. */
export interface LogCompletion {
  readonly fence: number;
  readonly result: string | null;
  readonly retentionMs: number;
}

export interface CallLogStore {
  takePermit(query: PermitQuery): Promise<number>;
  read(event: EventId): Promise<CallLog>;
  /** Replaces a log. If `to` keeps the key and has a new fence, the key must still be claimed under that. */
  replace(change: LogChange): Promise<ChangeResult>;
  /**
   * Marks the event's key as done, as `LeaseStore.complete` does, and removes the calls that `to.settled` names. However it is interrupted,
   * their rows stay until the key is marked, and they do not count as unsettled afterwards.
   */
  complete(change: LogChange, completion: LogCompletion): Promise<ChangeResult>;
}

/** Returns the names of the calls that are in doubt, or whose result no finished run has received. */
export function unsettledIn({ rows, settled }: CallLog): string[] {
  return [...callsIn(rows)]
    .filter(([name, { resultRow, state }]) => (resultRow !== undefined || state!.isInDoubt) && !settled?.includes(name))
    .map(([name]) => name);
}

export const hasUnsettled = (log: CallLog): boolean => unsettledIn(log).length > 0;

/** Whether the last write of the calls' states has started a request. A run that fails writes them again, and one that returns marks the log. */
export function isSending({ rows, handledAtMs }: CallLog): boolean {
  return (
    handledAtMs === undefined &&
    callsIn(rows)
      .values()
      .some(({ state }) => state?.sentAtMs !== undefined)
  );
}

/** Whether the event's key must last as long as this log. */
export const keepsKey = (log: CallLog): boolean => log.handledAtMs === undefined && hasUnsettled(log);

/** Returns what stays of a log once the event's key is marked as done. */
export function afterMark(log: CallLog): CallLog {
  return { ...withoutCalls(log, log.settled ?? []), handledAtMs: log.handledAtMs ?? Date.now() };
}

/** Returns the name under which a handled event's log is set aside. Postgres uses the same. */
export function asideOf({ namespace, key }: EventId, { handledAtMs }: CallLog): EventId {
  return { namespace: `${statePrefix}${handledAtMs} ${namespace}`, key };
}

/** Returns the rows of one call. */
export function rowsOf({ rows }: CallLog, callName: string): LoggedRow[] {
  return rows.filter(({ name }) => name === callName || name === statePrefix + callName);
}

/** Returns the next version of a log, with the given fields. */
export function revised(log: CallLog, fields: Partial<Omit<CallLog, 'version'>>): CallLog {
  const next = { ...log, ...fields };
  return { ...next, version: next.rows.length === 0 ? '' : randomUUID() };
}

/** Returns the next version of a log, in which `rows` replace those with the same names. */
export function withRows(log: CallLog, rows: readonly CallRow[], recordedAtMs: number): CallLog {
  const others = log.rows.filter(({ name }) => !rows.some((row) => row.name === name));
  return revised(log, { rows: [...others, ...rows.map(({ name, result }) => ({ name, result, recordedAtMs }))] });
}

/** Returns the next version of a log, without the named calls. */
export function withoutCalls(log: CallLog, names: readonly string[]): CallLog {
  const removed = new Set(names.flatMap((name) => rowsOf(log, name)));
  return revised(log, {
    rows: log.rows.filter((row) => !removed.has(row)),
    settled: log.settled?.filter((name) => !names.includes(name)) ?? null,
  });
}
