/** Decides how long a failed message waits before its next attempt. */

import { causesOf, fieldOf, type Runtime } from '@sendonce/foundation';
import type { AttemptFailure } from '../attempt/delivery.ts';
import type { FailureAction } from '../model/failure-policy.ts';
import { backoffMs, retryBackoff } from '../time/backoff.ts';

/** The longest backoff during an outage. It is short, so that consumption resumes soon after the outage ends. */
const longestOutageBackoffMs = 5_000;
/** An error's `retryAfterMs` often comes from another service's header, so a wrong one must not stop a partition for days. */
const longestRetryAfterMs = 3_600_000;

export function delayInOutageMs(failure: AttemptFailure, outages: number, runtime: Runtime): number {
  const leastMs = Math.max(failure.leastWaitMs, retryAfterMsOf(failure.decoderError));
  return leastMs + backoffMs(outages, longestOutageBackoffMs, runtime);
}

/** Returns the backoff that the policy has chosen, or the error's `retryAfterMs` if that is longer. */
export function delayAfterFailureMs(
  { afterMs, retryBackoffMs, retryBackoffMaxMs = retryBackoff.longestMs }: FailureAction & { outcome: 'retry' },
  error: unknown,
  failures: number,
  runtime: Runtime,
): number {
  return Math.max(retryAfterMsOf(error), afterMs ?? backoffMs(failures, retryBackoffMaxMs, runtime, retryBackoffMs));
}

function retryAfterMsOf(error: unknown): number {
  return retryAfterMsAmong([error, ...causesOf(error)]);
}

/** Returns the longest `retryAfterMs` of these errors, or 0 if none has one. A header's digits count as a number. */
export function retryAfterMsAmong(errors: readonly unknown[]): number {
  const given = errors.map((each) => fieldOf(each, 'retryAfterMs'));
  const times = given.map((ms) => (typeof ms === 'number' || typeof ms === 'string' ? Number(ms) || 0 : 0));
  return Math.min(Math.max(0, ...times), longestRetryAfterMs);
}
