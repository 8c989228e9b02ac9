import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { type Assignment, areSame, noPartitions } from './assignment.ts';
import { type ConsumerGroup, type ConsumerMember, findInstance, newMember, withMember } from './consumer-group.ts';
import { changeRegex, parseRegex } from './regexes.ts';
import { assignAndReconcile, heldIn, replaceMember, type TopicDirectory } from './target-assignment.ts';

/** A ConsumerGroupHeartbeat request; null fields are unchanged. */
export interface HeartbeatRequest {
  readonly memberId: string;
  /** 0 to join, -1 to leave, -2 for a static member that leaves temporarily. */
  readonly memberEpoch: number;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  /** -1: unchanged. */
  readonly rebalanceTimeoutMs: number;
  readonly topics: readonly string[] | null;
  readonly regex: string | null;
  readonly assignor: string | null;
  readonly owned: Assignment | null;
}

export interface HeartbeatResponse {
  readonly errorCode: number;
  readonly errorMessage: string | null;
  readonly memberId: string | null;
  readonly memberEpoch: number;
  /** Null: unchanged. */
  readonly assignment: Assignment | null;
}

/** The new group state and the response, or an error that changes nothing. */
export type Decision<A> = { readonly group: ConsumerGroup; readonly response: A } | number;

const {
  FENCED_INSTANCE_ID,
  FENCED_MEMBER_EPOCH,
  INVALID_REGULAR_EXPRESSION,
  NONE,
  UNKNOWN_MEMBER_ID,
  UNRELEASED_INSTANCE_ID,
} = protocolErrorCodes;

export const leaveEpoch = -1;
export const leaveStaticEpoch = -2;

/** Handles the heartbeat of a joining or existing member. */
export function heartbeat(
  group: ConsumerGroup,
  request: HeartbeatRequest,
  topics: TopicDirectory,
  nowMs: number,
): Decision<HeartbeatResponse> & ({ readonly mustResolve: boolean } | number) {
  const found = findMember(group, request);
  if (typeof found === 'number') return found;
  const before = found.member;
  const after: ConsumerMember = {
    ...before,
    instanceId: request.instanceId ?? before.instanceId,
    rackId: request.rackId ?? before.rackId,
    clientId: request.clientId,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs === -1 ? before.rebalanceTimeoutMs : request.rebalanceTimeoutMs,
    topics: request.topics === null ? before.topics : [...new Set(request.topics)].sort(),
    regex: request.regex ?? before.regex,
    assignor: request.assignor ?? before.assignor,
    classic: null,
  };
  const hasNewRegex = after.regex !== before.regex && after.regex !== '';
  if (hasNewRegex && parseRegex(after.regex) === null) return INVALID_REGULAR_EXPRESSION;
  const { regexes, isChange, mustResolve } = changeRegex(found.group, before, after, topics, nowMs);
  const hasChanged = group.epoch === 0 || isChange || before.topics.join() !== after.topics.join();
  const next = assignAndReconcile(
    { ...found.group, regexes },
    after,
    { isChange: hasChanged, held: heldIn(group), owned: request.owned },
    topics,
  );
  const { memberId, epoch, assigned } = next.members.get(after.memberId)!;
  const isFull =
    request.rebalanceTimeoutMs !== -1 && request.owned !== null && (request.topics !== null || request.regex !== null);
  const sendsAssignment = request.memberEpoch === 0 || isFull || !areSame(assigned, before.assigned);
  const assignment = sendsAssignment ? assigned : null;
  const response = { errorCode: NONE, errorMessage: null, memberId, memberEpoch: epoch, assignment };
  return { group: next, response, mustResolve };
}

function findMember(
  group: ConsumerGroup,
  request: HeartbeatRequest,
): { readonly group: ConsumerGroup; readonly member: ConsumerMember } | number {
  const { memberId, memberEpoch, instanceId, owned } = request;
  const isJoining = memberEpoch === 0;
  const instance = findInstance(group, instanceId);
  if (isJoining && instance !== undefined) {
    if (instance.classic === null && instance.epoch !== leaveStaticEpoch) return UNRELEASED_INSTANCE_ID;
    return replaceMember(group, request, instance);
  }
  if (instanceId !== null && !isJoining) {
    if (instance === undefined) return UNKNOWN_MEMBER_ID;
    if (instance.memberId !== memberId) return FENCED_INSTANCE_ID;
  }
  const member = group.members.get(memberId);
  if (member === undefined) return isJoining ? { group, member: newMember(memberId) } : UNKNOWN_MEMBER_ID;
  if (isJoining && instanceId !== null) return { group, member };
  return isAtEpoch(member, memberEpoch, owned) ? { group, member } : FENCED_MEMBER_EPOCH;
}

/** After a lost response a member sends its previous epoch, which is valid if it owns only assigned partitions. */
function isAtEpoch(member: ConsumerMember, epoch: number, owned: Assignment | null): boolean {
  if (epoch === member.epoch) return true;
  return epoch < member.epoch && epoch === member.previousEpoch && owned?.isSubsetOf(member.assigned) === true;
}

/** Returns the leaving member, or an error code. */
export function findLeaving(
  group: ConsumerGroup,
  { memberId, instanceId }: Pick<HeartbeatRequest, 'memberId' | 'instanceId'>,
): ConsumerMember | number {
  if (instanceId === null) return group.members.get(memberId) ?? UNKNOWN_MEMBER_ID;
  const instance = findInstance(group, instanceId);
  if (instance === undefined) return UNKNOWN_MEMBER_ID;
  return instance.memberId === memberId ? instance : FENCED_INSTANCE_ID;
}

/** A static member that leaves temporarily keeps its partitions until its session expires. */
export function leaveTemporarily(group: ConsumerGroup, member: ConsumerMember): ConsumerGroup {
  return withMember(group, { ...member, epoch: leaveStaticEpoch, revoking: noPartitions });
}
