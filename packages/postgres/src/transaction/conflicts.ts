/**
 * Decides whether a serialization failure or deadlock runs the handler again, if the handler has thrown something else.
 *
 * A conflict that Postgres has detected always does, since the next run may not meet it. But the application's functions raise the same
 * SQLSTATEs, as for a stale version, and may do so for ever. The consumer waits for a conflict to pass, without counting attempts, so an
 * `UnprocessableError` takes its place. Any other error may only wrap the conflict, and does not.
 */
import { causesOf } from '@sendonce/foundation';
import { isRaisedByApplication, wantsRetry } from '../model/sql-state.ts';

/** The consumer's `UnprocessableError`, which this package cannot import, has this property. */
const unprocessableMark = Symbol.for('@sendonce/consumer/UnprocessableError');

const isUnprocessable = (error: unknown): boolean => unprocessableMark in Object(error);
const involves = (error: unknown, matches: (cause: unknown) => boolean): boolean =>
  [error, ...causesOf(error)].some(matches);

/** Whether the error, or one of its causes, is the handler's own verdict that its event can never succeed. */
export const rejectsEvent = (error: unknown): boolean => involves(error, isUnprocessable);

/** Whether the error asks for a retry of the transaction, and does not merely name a conflict as the reason for rejecting an event. */
export function isConflict(error: unknown): boolean {
  return wantsRetry(error) && !(rejectsEvent(error) && involves(error, isRaisedByApplication));
}

/** Chooses between what the handler has thrown and the `retryCause` that its session has recorded, which may be `null`. */
export function decidingError(thrown: unknown, retryCause: unknown): unknown {
  if (retryCause === null) return thrown;
  return isRaisedByApplication(retryCause) && rejectsEvent(thrown) ? thrown : retryCause;
}

/** Returns an error that looks like Postgres's serialization failure, so that the work runs again in a new transaction. */
export function conflictError(reason: string): Error {
  return Object.assign(new Error(reason), { code: '40001', severity: 'ERROR' });
}
