import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { type Assignment, areSame, isWithin, noPartitions } from './assignment.ts';
import { type ConsumerGroup, type ConsumerMember, findInstance, newMember, withMember } from './consumer-group.ts';
import { dealAndReconcile, heldIn, type TopicDirectory, takePlace } from './dealing.ts';
import { changeRegex, parseRegex } from './regexes.ts';

/** What a member says; null for what is as it was. */
export interface HeartbeatRequest {
  readonly memberId: string;
  /** 0: it joins. -1: it leaves. -2: a static member leaves, and will be back. */
  readonly memberEpoch: number;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  /** -1: as it was. */
  readonly rebalanceTimeoutMs: number;
  readonly topics: readonly string[] | null;
  readonly regex: string | null;
  readonly assignor: string | null;
  readonly owned: Assignment | null;
}

export interface HeartbeatAnswer {
  readonly errorCode: number;
  readonly errorMessage: string | null;
  readonly memberId: string | null;
  readonly memberEpoch: number;
  /** Null: as it was. */
  readonly assignment: Assignment | null;
}

/** What becomes of the group, and what the member hears; or an error, which changes nothing. */
export type Decision<A> = { readonly group: ConsumerGroup; readonly answer: A } | number;

const {
  FENCED_INSTANCE_ID,
  FENCED_MEMBER_EPOCH,
  INVALID_REGULAR_EXPRESSION,
  NONE,
  UNKNOWN_MEMBER_ID,
  UNRELEASED_INSTANCE_ID,
} = protocolErrorCodes;

export const leaves = -1;
export const goesAway = -2;

/** A sign of life of a member that stays or joins. */
export function heartbeat(
  group: ConsumerGroup,
  request: HeartbeatRequest,
  topics: TopicDirectory,
  nowMs: number,
): Decision<HeartbeatAnswer> & ({ readonly mustResolve: boolean } | number) {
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
  const next = dealAndReconcile(
    { ...found.group, regexes },
    after,
    { isChange: hasChanged, held: heldIn(group), owned: request.owned },
    topics,
  );
  const { memberId, epoch, assigned } = next.members.get(after.memberId)!;
  const isFull =
    request.rebalanceTimeoutMs !== -1 && request.owned !== null && (request.topics !== null || request.regex !== null);
  const isTold = request.memberEpoch === 0 || isFull || !areSame(assigned, before.assigned);
  const assignment = isTold ? assigned : null;
  const answer = { errorCode: NONE, errorMessage: null, memberId, memberEpoch: epoch, assignment };
  return { group: next, answer, mustResolve };
}

function findMember(
  group: ConsumerGroup,
  request: HeartbeatRequest,
): { readonly group: ConsumerGroup; readonly member: ConsumerMember } | number {
  const { memberId, memberEpoch, instanceId, owned } = request;
  const isJoining = memberEpoch === 0;
  const instance = findInstance(group, instanceId);
  if (isJoining && instance !== undefined) {
    if (instance.classic === null && instance.epoch !== goesAway) return UNRELEASED_INSTANCE_ID;
    return takePlace(group, request, instance);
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

/** One whose last answer was lost comes with the epoch before, and has no more than it was told since. */
function isAtEpoch(member: ConsumerMember, epoch: number, owned: Assignment | null): boolean {
  if (epoch === member.epoch) return true;
  return epoch < member.epoch && epoch === member.previousEpoch && owned !== null && isWithin(owned, member.assigned);
}

/** Who leaves: the member, or an error. */
export function findLeaving(
  group: ConsumerGroup,
  { memberId, instanceId }: Pick<HeartbeatRequest, 'memberId' | 'instanceId'>,
): ConsumerMember | number {
  if (instanceId === null) return group.members.get(memberId) ?? UNKNOWN_MEMBER_ID;
  const instance = findInstance(group, instanceId);
  if (instance === undefined) return UNKNOWN_MEMBER_ID;
  return instance.memberId === memberId ? instance : FENCED_INSTANCE_ID;
}

/** A static member keeps its partitions while it is away, as long as its session lasts. */
export function setAway(group: ConsumerGroup, member: ConsumerMember): ConsumerGroup {
  return withMember(group, { ...member, epoch: goesAway, revoking: noPartitions });
}
