// Format 1 has a row for each result, under the call's name. Format 2 adds a row for each call's state, under a name that no call can have,
// which earlier releases ignore and remove with the others. So it needs no migration.

import type { CallState } from '@sendonce/postgres';

export const statePrefix = '\x1f';

export interface CallRow {
  readonly name: string;
  readonly result: string | null;
}

/** With the fingerprint, in base64, and the note of the event that the call was made for. */
export interface StoredCallState extends CallState {
  readonly fingerprint: string | null;
  readonly note: string | null;
}

/** The rows of one event, by the call's name. */
export function callsIn<Row extends CallRow>(
  rows: readonly Row[],
): Map<string, { resultRow?: Row; state?: StoredCallState }> {
  const calls = new Map<string, { resultRow?: Row; state?: StoredCallState }>();
  for (const row of rows) {
    const isState = row.name.startsWith(statePrefix);
    const name = isState ? row.name.slice(statePrefix.length) : row.name;
    calls.set(name, { ...calls.get(name), ...(isState ? { state: JSON.parse(row.result!) } : { resultRow: row }) });
  }
  return calls;
}

export interface CallSummary {
  readonly name: string;
  /** `unknown`: it is running, or its error shows no refusal. */
  readonly outcome: 'succeeded' | 'unknown' | 'failed';
  readonly atMs: number;
  readonly result: string | null;
}

/** For operators, from the rows of one event. */
export function callSummaries(rows: readonly (CallRow & { readonly recordedAtMs: number })[]): CallSummary[] {
  return Array.from(callsIn(rows), ([name, { resultRow, state }]) =>
    resultRow === undefined
      ? { name, outcome: state!.isInDoubt ? 'unknown' : 'failed', atMs: state!.startedAtMs, result: null }
      : { name, outcome: 'succeeded', atMs: resultRow.recordedAtMs, result: resultRow.result },
  );
}
