/** Keeps `handle` from running for an event whose `onGiveUp` has begun. give-up-records.ts explains why. */
import { unfinishedGiveUp } from '@sendonce/consumer/internal';
import { causesOf } from '@sendonce/foundation';
import type { FoundCalls } from '@sendonce/postgres';
import { hasBegunGiveUp, recordedErrorIn } from './give-up-records.ts';

/** The errors with which `handle` was refused, because the hook had begun. The cause of each is the error with which the event was given up. */
const refusals = new WeakSet<object>();

/** @throws {UnprocessableError} if `onGiveUp` may have had an effect for the event. That sends the event to the hook, if there still is one. */
export function refuseAfterGiveUp(found: FoundCalls): void {
  if (!hasBegunGiveUp(found)) return;
  const refusal = unfinishedGiveUp(recordedErrorIn(found));
  refusals.add(refusal);
  throw refusal;
}

/** Returns the error with which the event was first given up. After `sendonce skip`, a refusal is the cause of `error`. */
export function originalOf(error: unknown): unknown {
  const refusal = [error, ...causesOf(error)].find((each) => refusals.has(each as object));
  return refusal instanceof Error ? refusal.cause : error;
}
