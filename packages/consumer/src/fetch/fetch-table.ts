import { protocolErrorCodes } from '@sendonce/producer-core/transport';

/**
 * - `take`: success, with or without records.
 * - `find-leader`: the leader has moved or there is none; refresh metadata.
 * - `find-offset`: the offset is out of range.
 * - `again`: retry after a backoff.
 */
export type FetchAction = 'take' | 'find-leader' | 'find-offset' | 'again';

const {
  FENCED_LEADER_EPOCH,
  INCONSISTENT_TOPIC_ID,
  KAFKA_STORAGE_ERROR,
  LEADER_NOT_AVAILABLE,
  NONE,
  NOT_LEADER_OR_FOLLOWER,
  OFFSET_OUT_OF_RANGE,
  REPLICA_NOT_AVAILABLE,
  TOPIC_AUTHORIZATION_FAILED,
  UNKNOWN_LEADER_EPOCH,
  UNKNOWN_TOPIC_ID,
  UNKNOWN_TOPIC_OR_PARTITION,
} = protocolErrorCodes;

const fetchActions: ReadonlyMap<number, FetchAction> = new Map<number, FetchAction>([
  [NONE, 'take'],
  [OFFSET_OUT_OF_RANGE, 'find-offset'],
  [NOT_LEADER_OR_FOLLOWER, 'find-leader'],
  [LEADER_NOT_AVAILABLE, 'find-leader'],
  [REPLICA_NOT_AVAILABLE, 'find-leader'],
  [KAFKA_STORAGE_ERROR, 'find-leader'],
  [FENCED_LEADER_EPOCH, 'find-leader'],
  [UNKNOWN_LEADER_EPOCH, 'find-leader'],
  [UNKNOWN_TOPIC_OR_PARTITION, 'find-leader'],
  [UNKNOWN_TOPIC_ID, 'find-leader'],
  [INCONSISTENT_TOPIC_ID, 'find-leader'],
  // Metadata then shows the cause, and when it is fixed.
  [TOPIC_AUTHORIZATION_FAILED, 'find-leader'],
]);

/** The action for a partition's error code in a Fetch response. Unknown errors are retried. */
export function fetchActionFor(errorCode: number): FetchAction {
  return fetchActions.get(errorCode) ?? 'again';
}
