import { Attempt } from '@sendonce/postgres';
import { LeaseCalls } from '../calls/lease-calls.ts';
import type { Job } from '../job/runner.ts';
import type { CallLogStore } from '../model/call-logs.ts';
import type { Settings } from '../options.ts';
import type { LeaseKeeper } from './lease-keeper.ts';
import type { LeaseClaim } from './lease-operations.ts';

/**
 * Gives a claim the records of its event's calls, if its handler can make any. Returns a promise if they must be read first, which is only
 * if the key was claimed before.
 */
export function attachCalls(
  claim: LeaseClaim | undefined,
  store: CallLogStore | undefined,
  { isBatch, at }: Pick<Job<unknown, unknown, unknown>, 'isBatch' | 'at'>,
  keeper: LeaseKeeper,
  settings: Settings,
): Promise<void> | null {
  // Only the client offers `call`, to the handlers of sendonce's own consumer.
  if (claim === undefined || store === undefined || isBatch || at?.assignment === undefined) return null;
  if (!Attempt.isAlwaysNeeded) return null;
  claim.calls = new LeaseCalls(store, claim, at, keeper, settings);
  return claim.lease.attempt > 1 ? claim.calls.lookUp() : null;
}

/** Tells a claim's calls that the handler has ended. Await the result before the key is marked or released. */
export function endCalls(claim: LeaseClaim, hasReturned: boolean): Promise<void> | undefined {
  if (hasReturned && claim.calls !== null) claim.settled = claim.calls.settled;
  return claim.calls?.end(hasReturned);
}
