import type { RecordWatch } from '../hooks/hooks.ts';
import type { RecordMetadata } from '../record/record.ts';

/** Called once per record of a `sendBatch` call, and of a record that hooks watch. */
export interface CallSettler {
  /** What the hooks gave back for the record; `null` for a call of many. */
  readonly watch: RecordWatch | null;
  /** Exactly one of `error` and `metadata` is not null. False if a failure has no listener. */
  settle(index: number, error: Error | null, metadata: RecordMetadata | null): boolean;
}

/** The delivery callback of `enqueue`. Exactly one of `error` and `metadata` is not null. */
export type OnSettled = (error: Error | null, metadata: RecordMetadata | null) => void;

/**
 * Where a record's result goes: the promise's resolve and reject for `send`, the callback for `enqueue`, or the call and the
 * record's index for `sendBatch`. Two values, to avoid a closure per record.
 */
export type Settler = ((metadata: RecordMetadata) => void) | OnSettled | CallSettler | undefined;
export type RejectOrIndex = ((error: Error) => void) | number | null;

/** Reports a record's failure. False if there is no listener. */
export function notifyFailure(
  settler: Settler,
  rejectOrIndex: RejectOrIndex,
  error: Error,
  onCallbackError: (error: unknown) => void,
): boolean {
  if (settler === undefined) return false;
  if (typeof rejectOrIndex === 'function') rejectOrIndex(error);
  else if (typeof rejectOrIndex === 'number') return (settler as CallSettler).settle(rejectOrIndex, error, null);
  else callBack(settler as OnSettled, error, null, onCallbackError);
  return true;
}

/** Reports a record's success. */
export function notifySuccess(
  settler: Settler,
  rejectOrIndex: RejectOrIndex,
  metadata: RecordMetadata,
  onCallbackError: (error: unknown) => void,
): void {
  if (settler === undefined) return;
  if (typeof rejectOrIndex === 'function') (settler as (metadata: RecordMetadata) => void)(metadata);
  else if (typeof rejectOrIndex === 'number') (settler as CallSettler).settle(rejectOrIndex, null, metadata);
  else callBack(settler as OnSettled, null, metadata, onCallbackError);
}

/** An async callback is not waited for; its rejection must not become an unhandled one. */
function callBack(
  onSettled: (...result: Parameters<OnSettled>) => unknown,
  error: Error | null,
  metadata: RecordMetadata | null,
  onCallbackError: (error: unknown) => void,
): void {
  try {
    const returned = onSettled(error, metadata);
    if (returned instanceof Promise) returned.catch(onCallbackError);
  } catch (callbackError) {
    onCallbackError(callbackError);
  }
}
