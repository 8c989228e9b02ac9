import type { AttemptOutcome } from '@sendonce/producer-core';

/**
 * Why an attempt must be retried:
 * - `leadership`: the broker is not, or not yet, the partition's leader.
 * - `unreachable`: the request was never sent.
 * - `ambiguous`: no response, or one that does not say whether the batch was written. Idempotence makes this safe.
 * - `after-append`: the leader wrote it, but too few replicas did.
 * - `availability`: too few in-sync replicas, a disk failure or a quota.
 * - `cascade`: out of order because an earlier batch of the partition failed.
 * - `identity`: the broker has no state for the producer, or knows a newer epoch.
 * - `size`: too large for the broker, so it is split and resent.
 * - `corruption`: the bytes arrived corrupted.
 * - `other`: rejected for another reason.
 */
export type RetryClass =
  | 'leadership'
  | 'unreachable'
  | 'ambiguous'
  | 'after-append'
  | 'availability'
  | 'cascade'
  | 'identity'
  | 'size'
  | 'corruption'
  | 'other';

const classes: ReadonlyMap<string, RetryClass> = new Map([
  ['NOT_LEADER_OR_FOLLOWER', 'leadership'],
  ['LEADER_NOT_AVAILABLE', 'leadership'],
  ['REPLICA_NOT_AVAILABLE', 'leadership'],
  ['BROKER_NOT_AVAILABLE', 'leadership'],
  ['FENCED_LEADER_EPOCH', 'leadership'],
  ['UNKNOWN_LEADER_EPOCH', 'leadership'],
  ['UNKNOWN_TOPIC_OR_PARTITION', 'leadership'],
  ['UNKNOWN_TOPIC_ID', 'leadership'],
  ['INCONSISTENT_TOPIC_ID', 'leadership'],
  ['REQUEST_TIMED_OUT', 'ambiguous'],
  ['NETWORK_EXCEPTION', 'ambiguous'],
  ['NOT_ENOUGH_REPLICAS_AFTER_APPEND', 'after-append'],
  ['NOT_ENOUGH_REPLICAS', 'availability'],
  ['KAFKA_STORAGE_ERROR', 'availability'],
  ['THROTTLING_QUOTA_EXCEEDED', 'availability'],
  ['COORDINATOR_LOAD_IN_PROGRESS', 'availability'],
  ['UNKNOWN_PRODUCER_ID', 'identity'],
  ['INVALID_PRODUCER_EPOCH', 'identity'],
  ['PRODUCER_FENCED', 'identity'],
  ['MESSAGE_TOO_LARGE', 'size'],
  ['RECORD_LIST_TOO_LARGE', 'size'],
  ['CORRUPT_MESSAGE', 'corruption'],
]);

export function retryClassOf({ action, effect, errorName, isOldest }: AttemptOutcome): RetryClass {
  if (action === 'lost') return effect === 'none' ? 'unreachable' : 'ambiguous';
  if (action === 'out-of-order') return isOldest ? 'identity' : 'cascade';
  return classes.get(errorName ?? '') ?? 'other';
}
