import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { assignors } from './assignors.ts';
import { type ConsumerGroup, findInstance } from './consumer-group.ts';
import { type HeartbeatRequest, leaveStaticEpoch } from './consumer-heartbeat.ts';

/** A heartbeat error, with Kafka's message. */
export interface HeartbeatError {
  readonly errorCode: number;
  readonly errorMessage: string;
}

const { GROUP_ID_NOT_FOUND, INVALID_REQUEST, UNSUPPORTED_ASSIGNOR } = protocolErrorCodes;

/** Validates a request independently of the group's state; returns the error or null. */
export function validateHeartbeat(groupId: string, request: HeartbeatRequest): HeartbeatError | null {
  const { memberId, memberEpoch, instanceId, rackId, assignor } = request;
  const isEmpty = (text: string | null): boolean => text !== null && text.trim() === '';
  const joins = memberEpoch === 0;
  const flaws: readonly (readonly [isSo: boolean, errorMessage: string])[] = [
    [isEmpty(memberId), "MemberId can't be empty."],
    [isEmpty(groupId), "GroupId can't be empty."],
    [isEmpty(instanceId), "InstanceId can't be empty."],
    [isEmpty(rackId), "RackId can't be empty."],
    [joins && request.rebalanceTimeoutMs === -1, 'RebalanceTimeoutMs must be provided in first request.'],
    [joins && request.owned?.size !== 0, 'TopicPartitions must be empty when (re-)joining.'],
    [
      joins && request.topics === null && request.regex === null,
      'Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.',
    ],
    [memberEpoch === leaveStaticEpoch && instanceId === null, "InstanceId can't be null."],
    [memberEpoch < leaveStaticEpoch, 'MemberEpoch is invalid.'],
  ];
  const flaw = flaws.find(([isSo]) => isSo);
  if (flaw !== undefined) return { errorCode: INVALID_REQUEST, errorMessage: flaw[1] };
  if (assignor === null || assignors.has(assignor)) return null;
  const known = [...assignors.keys()].join(', ');
  return {
    errorCode: UNSUPPORTED_ASSIGNOR,
    errorMessage: `ServerAssignor ${assignor} is not supported. Supported assignors: ${known}.`,
  };
}

/** `exists`: a classic group has this ID. */
export function noConsumerGroup(groupId: string, exists: boolean, { memberEpoch }: HeartbeatRequest): HeartbeatError {
  if (exists) return { errorCode: GROUP_ID_NOT_FOUND, errorMessage: `Group ${groupId} is not a consumer group.` };
  const errorMessage = memberEpoch < 0 ? `Group ${groupId} not found.` : `Consumer group ${groupId} not found.`;
  return { errorCode: GROUP_ID_NOT_FOUND, errorMessage };
}

/** Kafka's message for an error code; null where Kafka has none. */
export function explain(errorCode: number, request: HeartbeatRequest, group: ConsumerGroup): string | null {
  const { memberId, memberEpoch, instanceId } = request;
  const holder = findInstance(group, instanceId)?.memberId;
  switch (errorCode) {
    case protocolErrorCodes.UNKNOWN_MEMBER_ID:
      return instanceId === null
        ? `Member ${memberId} is not a member of group ${group.groupId}.`
        : `Instance id ${instanceId} is unknown.`;
    case protocolErrorCodes.FENCED_INSTANCE_ID:
      return `Static member ${memberId} with instance id ${instanceId} was fenced by member ${holder}.`;
    case protocolErrorCodes.UNRELEASED_INSTANCE_ID:
      return `Static member ${memberId} with instance id ${instanceId} cannot join the group because the instance id is owned by ${holder} member.`;
    case protocolErrorCodes.FENCED_MEMBER_EPOCH: {
      const known = group.members.get(memberId)!.epoch;
      const other = memberEpoch > known ? 'greater' : 'smaller';
      return `The consumer group member has a ${other} member epoch (${memberEpoch}) than the one known by the group coordinator (${known}). The member must abandon all its partitions and rejoin.`;
    }
    case protocolErrorCodes.INVALID_REGULAR_EXPRESSION:
      return `SubscribedTopicRegex \`${request.regex}\` is not a valid regular expression.`;
    default:
      return null;
  }
}
