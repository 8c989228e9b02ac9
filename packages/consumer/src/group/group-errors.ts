import { SendonceError } from '@sendonce/foundation';
import { protocolErrorCodes as codes, protocolErrorName } from '@sendonce/kafka-protocol';
import { noCoordinatorAdvice } from '@sendonce/kafka-protocol/transport';

/**
 * - `none`: success.
 * - `retry`: the coordinator is not ready; retry after a backoff.
 * - `rediscover`: the coordinator has moved.
 * - `rejoin`: a rebalance is in progress; partitions are kept meanwhile.
 * - `lost`: the member was removed from the group and has lost its partitions.
 * - `fenced`: another process has joined with the same `groupInstanceId`.
 * - `refused`: needs an operator; retried with a long backoff.
 */
export type GroupAction = 'none' | 'retry' | 'rediscover' | 'rejoin' | 'lost' | 'fenced' | 'refused';

const groupActions: ReadonlyMap<number, GroupAction> = new Map<number, GroupAction>([
  [codes.NONE, 'none'],
  [codes.COORDINATOR_LOAD_IN_PROGRESS, 'retry'],
  [codes.REQUEST_TIMED_OUT, 'retry'],
  [codes.NOT_ENOUGH_REPLICAS, 'retry'],
  [codes.UNKNOWN_TOPIC_OR_PARTITION, 'retry'],
  // An open transaction is about to commit an offset for the requested partition.
  [codes.UNSTABLE_OFFSET_COMMIT, 'retry'],
  [codes.COORDINATOR_NOT_AVAILABLE, 'rediscover'],
  [codes.NOT_COORDINATOR, 'rediscover'],
  [codes.REBALANCE_IN_PROGRESS, 'rejoin'],
  [codes.MEMBER_ID_REQUIRED, 'rejoin'],
  [codes.ILLEGAL_GENERATION, 'lost'],
  [codes.UNKNOWN_MEMBER_ID, 'lost'],
  [codes.FENCED_INSTANCE_ID, 'fenced'],
  [codes.FENCED_MEMBER_EPOCH, 'lost'],
  [codes.GROUP_ID_NOT_FOUND, 'lost'],
  // The previous process with this instance ID has not left yet.
  [codes.UNRELEASED_INSTANCE_ID, 'retry'],
  // The request had an outdated member epoch. The next heartbeat response brings the current one.
  [codes.STALE_MEMBER_EPOCH, 'retry'],
]);

/** The action for an error code in any coordinator response. */
export function groupActionFor(errorCode: number): GroupAction {
  return groupActions.get(errorCode) ?? 'refused';
}

/** Advice for errors that retries do not fix. */
const advice: ReadonlyMap<number, string> = new Map([
  [
    codes.INCONSISTENT_GROUP_PROTOCOL,
    "The group's other members use no assignor that this consumer supports. Stop them, or give this consumer its own groupId.",
  ],
  [
    codes.FENCED_INSTANCE_ID,
    'Another consumer with the same groupInstanceId has fenced this one, which will not rejoin. Give each consumer a unique groupInstanceId.',
  ],
  [
    codes.UNSUPPORTED_VERSION,
    "The consumer group protocol (KIP-848) needs Kafka 4.0 or later: remove groupProtocol: 'consumer'.",
  ],
  [codes.UNSUPPORTED_ASSIGNOR, 'Set serverAssignor to one of the broker’s group.consumer.assignors.'],
  [codes.INVALID_GROUP_ID, 'Use another groupId.'],
  [
    codes.INVALID_SESSION_TIMEOUT,
    'Set sessionTimeoutMs between the broker’s group.min.session.timeout.ms and group.max.session.timeout.ms.',
  ],
  [codes.GROUP_AUTHORIZATION_FAILED, 'Grant this user the Read ACL on the group.'],
  [codes.GROUP_MAX_SIZE_REACHED, 'The group has reached the broker’s member limit (group.max.size).'],
]);

/** Describes a coordinator's error code by its name, followed by advice if there is any. */
export function groupErrorText(errorCode: number): string {
  const name = protocolErrorName(errorCode);
  const known = advice.get(errorCode);
  return known === undefined ? `the broker returned ${name}.` : `the broker returned ${name}. ${known}`;
}

/** A failed lookup of a group's coordinator or offsets. Its `code` is the same for an outage and a missing ACL, but its `errorCode` is not. */
export class GroupLookupError extends SendonceError {
  readonly errorCode: number;

  constructor(what: string, code: 'NO_COORDINATOR' | 'OFFSETS_UNKNOWN', errorCode: number) {
    const remedy =
      code === 'NO_COORDINATOR' && errorCode === codes.COORDINATOR_NOT_AVAILABLE ? ` ${noCoordinatorAdvice}` : '';
    super(`${what}: ${groupErrorText(errorCode)}${remedy}`, { code, retriable: true });
    this.errorCode = errorCode;
  }
}

/** An error code from the group coordinator, with the action that it calls for. */
export class GroupError extends SendonceError {
  override readonly name = 'GroupError';
  readonly errorCode: number;
  readonly action: GroupAction;

  constructor(errorCode: number, request: string) {
    const action = groupActionFor(errorCode);
    super(`${request}: ${groupErrorText(errorCode)}`, { code: 'GROUP', retriable: action !== 'refused' });
    this.errorCode = errorCode;
    this.action = action;
  }
}
