import { RecordTooLargeError } from '../errors.ts';
import type { RecordWatch } from '../hooks/hooks.ts';
import type { Observer } from '../observe/observer.ts';
import {
  type CallSettler,
  notifyFailure,
  notifySuccess,
  type RejectOrIndex,
  type Settler,
} from '../partition/settler.ts';
import { forwarded, isForwarded, permittedHeaders } from '../record/forwarded.ts';
import type { ProducerRecord, RecordHeaders, RecordMetadata } from '../record/record.ts';
import type { Accumulator, TakeMode } from './accumulator.ts';
import { ownRecord } from './own-record.ts';
import type { RecordRun } from './record-run.ts';

/** Wraps a record's settler when a hook watches the record: notifies the hook, then the caller. */
export class WatchedRecord implements CallSettler {
  readonly watch: RecordWatch;
  readonly #settler: Settler;
  readonly #rejectOrIndex: RejectOrIndex;
  readonly #observer: Observer;

  constructor(watch: RecordWatch, settler: Settler, rejectOrIndex: RejectOrIndex, observer: Observer) {
    this.watch = watch;
    this.#settler = settler;
    this.#rejectOrIndex = rejectOrIndex;
    this.#observer = observer;
  }

  settle(_index: number, error: Error | null, metadata: RecordMetadata | null): boolean {
    this.#observer.recordSettled(this.watch, error, metadata);
    if (error !== null) return notifyFailure(this.#settler, this.#rejectOrIndex, error, this.#observer.callbackFailed);
    notifySuccess(this.#settler, this.#rejectOrIndex, metadata!, this.#observer.callbackFailed);
    return true;
  }
}

/** `accumulator.take`, with the record shown to the hooks first. Throws what it throws. */
export function takeWatched(
  accumulator: Accumulator,
  observer: Observer,
  record: ProducerRecord,
  settler: Settler,
  rejectOrIndex: RejectOrIndex,
  mode: TakeMode,
  signal: AbortSignal | undefined,
  run?: RecordRun,
  defaultTimestamp?: number,
): void {
  // A hook that modifies a forwarded record gets to modify only a copy.
  const watch = observer.record(isForwarded(record) ? ownRecord(record) : record);
  if (watch === null) {
    accumulator.take(record, settler, rejectOrIndex, mode, signal, run, defaultTimestamp);
    return;
  }
  const headers = observer.headersOf(watch);
  const wantsResult = observer.wantsResult(watch);
  const watcher = wantsResult ? new WatchedRecord(watch, settler, rejectOrIndex, observer) : settler;
  const watcherIndex = wantsResult ? 0 : rejectOrIndex;
  try {
    if (headers === undefined) accumulator.take(record, watcher, watcherIndex, mode, signal, run, defaultTimestamp);
    else {
      try {
        const changed = withHeaders(record, headers, accumulator.hasPartitioner);
        accumulator.take(changed, watcher, watcherIndex, mode, signal, run, defaultTimestamp);
      } catch (error) {
        if (!(error instanceof RecordTooLargeError)) throw error;
        // A hook may not fail a record that fits without it. Nothing was kept.
        accumulator.take(record, watcher, watcherIndex, mode, signal, run, defaultTimestamp);
      }
    }
  } catch (error) {
    observer.recordSettled(watch, error as Error, null);
    throw error;
  }
}

/**
 * Field by field, so that all such records have one shape: spread is slower by more than the rest of the hook. Only a partitioner can
 * read what else the application put there.
 */
function withHeaders(record: ProducerRecord, wanted: RecordHeaders, keepsOtherFields: boolean): ProducerRecord {
  const { topic, key, value, partition, timestamp } = record;
  const changed = { topic, key, value, headers: permittedHeaders(record, wanted), partition, timestamp };
  if (isForwarded(record)) return forwarded(changed);
  return keepsOtherFields ? { ...record, ...changed } : changed;
}
