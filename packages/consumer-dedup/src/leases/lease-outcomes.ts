import { failed, type GroupOutcome } from '../job/batch-plan.ts';
import type { LeaseClaim } from './lease-operations.ts';

export interface Failure {
  readonly reason: 'handler' | 'lease-lost' | 'store';
  readonly cause: unknown;
}

export const storeFailure = (cause: unknown): Failure => ({ reason: 'store', cause });

/** The outcome of a claim whose handler has finished. `unusable` is set if the handler's result cannot be stored. */
export function outcomeOf(
  claim: LeaseClaim,
  result: unknown,
  unusable: Failure | null,
  storeError: unknown,
): GroupOutcome<unknown> {
  const { group, mark } = claim;
  if (mark === 'unconfirmed') return failed(group, 'store', storeError);
  if (mark !== 'stored') return failed(group, 'lease-lost', mark);
  return unusable === null ? processed(claim, result) : failed(group, 'handler', unusable.cause);
}

export function processed({ group, lease, result: kept }: LeaseClaim, result: unknown): GroupOutcome<unknown> {
  const { businessKey: key, source, fingerprint, note } = group;
  return {
    outcome: { status: 'processed', key, result, attempt: lease.attempt },
    record: { processedAtMs: lease.claimedAtMs, source, fingerprint, note, result: kept },
  };
}
