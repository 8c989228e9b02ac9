/**
 * Decides whether a serialization failure or deadlock runs the handler again, if the handler has thrown something else.
 *
 * A conflict that Postgres has detected always does, since the next run may not meet it. But the application's functions raise the same
 * SQLSTATEs, as for a stale version, and may do so for ever. The consumer waits for a conflict to pass, without counting attempts, so the
 * handler's own error must be able to take its place: an `UnprocessableError` at once, and any other after the transaction's last attempt.
 */
import { causesOf, fieldOf } from '@sendonce/kafka-protocol/common';
import { isRaisedByApplication, wantsRetry } from '../model/sql-state.ts';

/** The consumer's `UnprocessableError`, which this package cannot import, has this property. */
const unprocessableMark = Symbol.for('@sendonce/consumer/UnprocessableError');
/** Prisma and Sequelize 6 pass a conflict on without making it their error's `cause`. */
const wrapperNames = /^(Prisma|DriverAdapter|Sequelize)/;

const isUnprocessable = (error: unknown): boolean => unprocessableMark in Object(error);
const isWrapper = (error: unknown): boolean => wrapperNames.test(String(fieldOf(error, 'name')));
const involves = (error: unknown, matches: (cause: unknown) => boolean): boolean =>
  [error, ...causesOf(error)].some(matches);

/** Whether the error asks for a retry of the transaction, and does not merely name a conflict as the reason for rejecting an event. */
export function isConflict(error: unknown): boolean {
  return wantsRetry(error) && !(involves(error, isUnprocessable) && involves(error, isRaisedByApplication));
}

/** Chooses between what the handler has thrown and the `retryCause` that its session has recorded, which may be `null`. */
export function decidingError(thrown: unknown, retryCause: unknown, isLastAttempt: boolean): unknown {
  if (retryCause === null) return thrown;
  if (!isRaisedByApplication(retryCause)) return retryCause;
  if (involves(thrown, isUnprocessable)) return thrown;
  return isLastAttempt && !involves(thrown, wantsRetry) && !involves(thrown, isWrapper) ? thrown : retryCause;
}
