import { fieldOf, labelOf } from '@sendonce/foundation';
import { sqlState } from '@sendonce/postgres';
import type { CallRun } from './call-run.ts';
import { LostResultError } from './errors.ts';
import type { OneCall } from './one-call.ts';
import { after } from './request.ts';

interface RecordedResult {
  readonly result: string | null;
  /** Whether another request's result was recorded first. */
  readonly isSecond: boolean;
}

const firstRecordBackoffMs = 50;
const longestRecordBackoffMs = 2_000;
/** SQLSTATE classes for invalid data, a violated constraint and an exceeded limit. */
const refusesValue = /^(22|23|54)/;

/**
 * Stores a result, and returns the first one that was stored, which may be another consumer's. Only this process has the result, so it
 * retries through an outage of the store for as long as it owns the partition.
 */
export async function recordResult(
  { group, host, records }: CallRun,
  call: OneCall,
  json: string | null,
  isLate = false,
): Promise<RecordedResult> {
  if (records === null) return { result: json, isSecond: false };
  const { abandoned } = host;
  const description = `The call "${call.name}" waits for the store to record its result`;
  call.description = description;
  for (let backoffMs = firstRecordBackoffMs; ; backoffMs = Math.min(2 * backoffMs, longestRecordBackoffMs)) {
    try {
      let isSecond = false;
      const result = await records.record(call.name, json, isLate, () => {
        // A retry may find the result that the failed try has stored.
        isSecond = backoffMs === firstRecordBackoffMs;
      });
      return { result, isSecond };
    } catch (error) {
      const state = sqlState(fieldOf(error, 'cause')) ?? '';
      if (refusesValue.test(state)) throw new LostResultError(call.name, `Postgres refuses it with SQLSTATE ${state}`);
      if (abandoned.aborted) throw error;
      call.description = `${description} (${labelOf(error)})`;
      await new Promise<void>((resolve) => after(backoffMs, abandoned, group.settings.runtime, resolve));
    }
  }
}
