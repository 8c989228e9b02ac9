import type { RecordWatch } from '../hooks/hooks.ts';
import type { RecordMetadata } from '../record.ts';

/** Called once per record of a `sendBatch` call, and of a record that hooks watch. */
export interface CallSettler {
  /** What the hooks gave back for the record; `null` for a call of many. */
  readonly watch: RecordWatch | null;
  /** Exactly one of `error` and `metadata` is not null. False when a failure reaches nobody. */
  settle(index: number, error: Error | null, metadata: RecordMetadata | null): boolean;
}

export type OnSettled = (error: Error | null, metadata: RecordMetadata | null) => void;

/**
 * Who hears of one record. `send` leaves its promise's resolve and reject, `enqueue` a callback and nothing, `sendBatch` its
 * settler and the record's index in the call. Two values, so that no closure is made for a record.
 */
export type Settler = ((metadata: RecordMetadata) => void) | OnSettled | CallSettler | undefined;
export type RejectOrIndex = ((error: Error) => void) | number | null;

/** Tells whoever hears of a record that it failed. False when nobody does. */
export function tellFailure(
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

/** Tells whoever hears of a record that it is stored. */
export function tellSuccess(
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
  onSettled: (...told: Parameters<OnSettled>) => unknown,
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
