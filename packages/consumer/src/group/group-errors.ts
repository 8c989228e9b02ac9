import { protocolErrorCodes, protocolErrorName } from '@sendonce/producer-core/transport';

/**
 * - `fine`: done.
 * - `again`: the coordinator is not ready; ask the same one again after a pause.
 * - `move`: another broker is the coordinator now.
 * - `rejoin`: the group is being dealt anew; partitions are kept until then.
 * - `lost`: the group has gone on without this member, and its partitions are others' now.
 * - `fenced`: another process has taken this member's place, under the same `groupInstanceId`.
 * - `refused`: nothing changes by itself. It is tried again after long pauses, for somebody may change it.
 */
export type GroupAction = 'fine' | 'again' | 'move' | 'rejoin' | 'lost' | 'fenced' | 'refused';

const {
  COORDINATOR_LOAD_IN_PROGRESS,
  COORDINATOR_NOT_AVAILABLE,
  FENCED_INSTANCE_ID,
  FENCED_MEMBER_EPOCH,
  GROUP_ID_NOT_FOUND,
  ILLEGAL_GENERATION,
  MEMBER_ID_REQUIRED,
  NONE,
  NOT_COORDINATOR,
  NOT_ENOUGH_REPLICAS,
  REBALANCE_IN_PROGRESS,
  REQUEST_TIMED_OUT,
  STALE_MEMBER_EPOCH,
  UNKNOWN_MEMBER_ID,
  UNKNOWN_TOPIC_OR_PARTITION,
  UNRELEASED_INSTANCE_ID,
  UNSTABLE_OFFSET_COMMIT,
  UNSUPPORTED_VERSION,
} = protocolErrorCodes;

const groupActions: ReadonlyMap<number, GroupAction> = new Map<number, GroupAction>([
  [NONE, 'fine'],
  [COORDINATOR_LOAD_IN_PROGRESS, 'again'],
  [REQUEST_TIMED_OUT, 'again'],
  [NOT_ENOUGH_REPLICAS, 'again'],
  [UNKNOWN_TOPIC_OR_PARTITION, 'again'],
  // An open transaction is about to commit offsets of that partition.
  [UNSTABLE_OFFSET_COMMIT, 'again'],
  [COORDINATOR_NOT_AVAILABLE, 'move'],
  [NOT_COORDINATOR, 'move'],
  [REBALANCE_IN_PROGRESS, 'rejoin'],
  [MEMBER_ID_REQUIRED, 'rejoin'],
  [ILLEGAL_GENERATION, 'lost'],
  [UNKNOWN_MEMBER_ID, 'lost'],
  [FENCED_INSTANCE_ID, 'fenced'],
  [FENCED_MEMBER_EPOCH, 'lost'],
  [GROUP_ID_NOT_FOUND, 'lost'],
  // The process before this one has not said yet that it goes.
  [UNRELEASED_INSTANCE_ID, 'again'],
  // The next heartbeat tells the present one.
  [STALE_MEMBER_EPOCH, 'again'],
]);

/** What to do about the coordinator's answer to any request of a member. */
export function groupActionFor(errorCode: number): GroupAction {
  return groupActions.get(errorCode) ?? 'refused';
}

/** What to do about answers that time does not change. */
const advice: ReadonlyMap<number, string> = new Map([
  [
    protocolErrorCodes.INCONSISTENT_GROUP_PROTOCOL,
    'The other members of the group deal partitions in a way that this one does not know: stop them, or give this consumer a group of its own.',
  ],
  [
    protocolErrorCodes.FENCED_INSTANCE_ID,
    'Another consumer has the same groupInstanceId and took the place of this one, which stays out. Give each its own.',
  ],
  [
    UNSUPPORTED_VERSION,
    "It doesn't deal partitions itself (KIP-848), as Kafka does from 4.0 on: leave out groupProtocol: 'consumer'.",
  ],
  [protocolErrorCodes.INVALID_GROUP_ID, 'Write another groupId.'],
  [
    protocolErrorCodes.INVALID_SESSION_TIMEOUT,
    'The broker allows sessionTimeoutMs from its group.min.session.timeout.ms to its group.max.session.timeout.ms.',
  ],
  [protocolErrorCodes.GROUP_AUTHORIZATION_FAILED, 'Allow this user to read in the group (ACL Read on the group).'],
  [protocolErrorCodes.GROUP_MAX_SIZE_REACHED, 'The group has as many members as the broker allows (group.max.size).'],
]);

/** What the broker answered, in words. */
export function groupErrorText(errorCode: number): string {
  const name = protocolErrorName(errorCode);
  const known = advice.get(errorCode);
  return known === undefined ? `the broker answered ${name}.` : `the broker answered ${name}. ${known}`;
}
