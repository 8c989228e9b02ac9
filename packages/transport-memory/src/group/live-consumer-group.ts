import type { Runtime } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { noPartitions } from './assignment.ts';
import type { StoredClassicGroup } from './classic-members.ts';
import {
  type JoinRequest,
  type JoinResponse,
  type MemberIdentity,
  type SyncRequest,
  type SyncResponse,
  unjoined,
  unsynced,
} from './classic-messages.ts';
import { type ConsumerGroup, type ConsumerMember, findInstance, newMember } from './consumer-group.ts';
import {
  findLeaving,
  type HeartbeatRequest,
  type HeartbeatResponse,
  heartbeat,
  leaveEpoch,
  leaveStaticEpoch,
  leaveTemporarily,
} from './consumer-heartbeat.ts';
import { consumerProtocolType, encodeAssignment, readSubscription, toClassicGroup } from './conversion.ts';
import { resolveRegexes } from './regexes.ts';
import { assignAndReconcile, heldIn, removeMembers, replaceMember, type TopicDirectory } from './target-assignment.ts';

const {
  FENCED_INSTANCE_ID,
  ILLEGAL_GENERATION,
  INCONSISTENT_GROUP_PROTOCOL,
  MEMBER_ID_REQUIRED,
  NONE,
  REBALANCE_IN_PROGRESS,
  STALE_MEMBER_EPOCH,
  UNKNOWN_MEMBER_ID,
  UNKNOWN_SERVER_ERROR,
  UNSUPPORTED_VERSION,
} = protocolErrorCodes;

export interface ConsumerGroupContext {
  readonly runtime: Runtime;
  readonly topics: TopicDirectory;
  readonly sessionTimeoutMs: number;
  /** Returns a new unique member ID with this prefix. */
  readonly nextMemberId: (name: string) => string;
  /** Whether a member is in-process and so needs no heartbeats. */
  readonly isInProcess: (memberId: string) => boolean;
  /** Whether a member is known to be alive, so that its session does not expire. */
  readonly isConnected: (memberId: string) => boolean;
  /** Persists the group's new state. `done` receives an error code. */
  readonly write: (after: ConsumerGroup, done: (errorCode: number) => void) => void;
  /** Persists a downgrade to a classic group, whose members may have to rejoin. */
  readonly downgrade: (after: StoredClassicGroup, mustRejoin: boolean, done: (errorCode: number) => void) => void;
}

/** The caller, which has the request, adds the error message. */
const refusal = (errorCode: number): HeartbeatResponse => ({
  errorCode,
  errorMessage: null,
  memberId: null,
  memberEpoch: 0,
  assignment: null,
});

/**
 * A KIP-848 consumer group with its in-memory session state. During a protocol migration it can include classic
 * members, which are asked to rejoin when their assignment changes and receive the coordinator's assignment.
 */
export class LiveConsumerGroup {
  readonly kind = 'consumer';
  readonly #context: ConsumerGroupContext;
  /** Session deadlines by member. */
  readonly #sessionEndsMs = new Map<string, number>();
  /** Deadlines for revoking partitions or completing a rebalance step. */
  readonly #limitsMs = new Map<string, number>();
  #group: ConsumerGroup;

  constructor(group: ConsumerGroup, context: ConsumerGroupContext) {
    this.#context = context;
    this.#group = group;
    for (const member of group.members.values()) this.#touch(member);
  }

  get state(): ConsumerGroup {
    return this.#group;
  }

  /** A subscribed topic was created, deleted or gained partitions: reassign on the next heartbeat. */
  topicChanged(): void {
    this.#group = { ...this.#group, isMetadataFresh: false };
  }

  // ---- members of KIP-848

  heartbeat(request: HeartbeatRequest, done: (response: HeartbeatResponse) => void): void {
    this.removeExpired();
    const { memberEpoch, memberId } = request;
    if (memberEpoch === leaveEpoch || memberEpoch === leaveStaticEpoch) {
      const member = findLeaving(this.#group, request);
      if (typeof member === 'number') {
        done(refusal(member));
        return;
      }
      const respond = (errorCode: number): void =>
        done(errorCode === NONE ? { ...refusal(errorCode), memberId, memberEpoch } : refusal(errorCode));
      if (memberEpoch === leaveStaticEpoch) this.#context.write(leaveTemporarily(this.#group, member), respond);
      else this.#remove([member.memberId], respond);
      return;
    }
    const { runtime, topics } = this.#context;
    const decided = heartbeat(this.#group, request, topics, runtime.wallClockMs());
    if (typeof decided === 'number') {
      done(refusal(decided));
      return;
    }
    // Each revocation gets the whole rebalance timeout, even if it begins with the heartbeat that acknowledges the previous one.
    if (decided.response.memberEpoch !== this.#group.members.get(memberId)?.epoch) this.#limitsMs.delete(memberId);
    this.#context.write(decided.group, (errorCode) => done(errorCode === NONE ? decided.response : refusal(errorCode)));
    this.#alive(memberId);
    if (decided.mustResolve) this.#context.write(resolveRegexes(this.#group, topics, runtime.wallClockMs()), () => {});
  }

  // ---- members of the classic protocol

  join(request: JoinRequest, done: (response: JoinResponse) => void): void {
    this.removeExpired();
    const { protocols, protocolType, needsId, instanceId } = request;
    const memberId = request.memberId || this.#context.nextMemberId(instanceId ?? request.clientId);
    if (protocolType !== consumerProtocolType || !this.#knowsOneOf(protocols.map(({ name }) => name))) {
      done(unjoined(INCONSISTENT_GROUP_PROTOCOL, request.memberId));
      return;
    }
    if (request.memberId === '' && needsId && instanceId === null) {
      done(unjoined(MEMBER_ID_REQUIRED, memberId));
      return;
    }
    const found = this.#findJoining({ memberId, instanceId }, request.memberId === '');
    if (typeof found === 'number') {
      done(unjoined(found, request.memberId));
      return;
    }
    const { topics, runtime } = this.#context;
    const subscription = readSubscription(protocols[0]!, topics);
    if (subscription === null) {
      done(unjoined(UNKNOWN_SERVER_ERROR, request.memberId));
      return;
    }
    const { sessionTimeoutMs, rebalanceTimeoutMs, clientId } = request;
    const member: ConsumerMember = {
      ...found.member,
      instanceId,
      rackId: subscription.rackId ?? found.member.rackId,
      clientId,
      rebalanceTimeoutMs: rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs,
      topics: subscription.topics,
      classic: { sessionTimeoutMs, protocols },
    };
    const hasChanged = found.member.topics.join() !== member.topics.join();
    const next = assignAndReconcile(
      found.group,
      member,
      { isChange: hasChanged, held: heldIn(this.#group), owned: subscription.owned },
      topics,
    );
    const { epoch } = next.members.get(memberId)!;
    const response = (errorCode: number): void => {
      if (errorCode !== NONE) done(unjoined(errorCode, memberId));
      else
        done({
          ...unjoined(NONE, memberId),
          generation: epoch,
          protocolType: consumerProtocolType,
          protocol: protocols[0]!.name,
        });
    };
    if ([...next.members.values()].every(({ classic }) => classic !== null)) {
      const classic = toClassicGroup({ ...next, epoch: this.#group.epoch }, topics, runtime.wallClockMs());
      this.#context.downgrade(classic, hasChanged, response);
      return;
    }
    this.#context.write(next, response);
    this.#alive(memberId);
    this.#limitsMs.set(memberId, this.#nowMs + member.rebalanceTimeoutMs);
  }

  #findJoining(identity: MemberIdentity, isNew: boolean) {
    const { memberId, instanceId } = identity;
    const group = this.#group;
    const instance = findInstance(group, instanceId);
    if (instance === undefined && (instanceId === null || isNew))
      return { group, member: group.members.get(memberId) ?? newMember(memberId) };
    if (isNew) return replaceMember(group, identity, instance!);
    if (instance === undefined) return UNKNOWN_MEMBER_ID;
    return instance.memberId === memberId ? { group, member: instance } : FENCED_INSTANCE_ID;
  }

  #knowsOneOf(names: readonly string[]): boolean {
    const classic = [...this.#group.members.values()].flatMap((member) => member.classic ?? []);
    return names.some((name) => classic.every(({ protocols }) => protocols.some((known) => known.name === name)));
  }

  sync(request: SyncRequest, done: (response: SyncResponse) => void): void {
    this.removeExpired();
    const member = this.#findClassic(request, request.generation);
    if (typeof member === 'number') {
      done(unsynced(member));
      return;
    }
    const [protocol] = member.classic!.protocols;
    const { protocolType = null, protocol: name = null } = request;
    const isOther =
      (protocolType ?? consumerProtocolType) !== consumerProtocolType || (name ?? protocol!.name) !== protocol!.name;
    if (isOther || (this.#group.epoch > member.epoch && member.state !== 'unrevoked')) {
      done(unsynced(isOther ? INCONSISTENT_GROUP_PROTOCOL : REBALANCE_IN_PROGRESS));
      return;
    }
    this.#alive(member.memberId);
    this.#limitsMs.delete(member.memberId);
    const assignment = encodeAssignment(member.assigned, protocol!, this.#context.topics);
    done({ errorCode: NONE, protocolType, protocol: name, assignment });
  }

  /** Asks the member to rejoin if its assignment has changed. */
  classicHeartbeat(identity: MemberIdentity, generation: number): number {
    this.removeExpired();
    const member = this.#findClassic(identity, generation);
    if (typeof member === 'number') return member;
    this.#alive(member.memberId);
    const isWaiting = member.state === 'unreleased' && this.#isWaitingForOthers(member);
    if (member.epoch >= this.#group.epoch && (member.state === 'stable' || isWaiting)) return NONE;
    if (!this.#limitsMs.has(member.memberId))
      this.#limitsMs.set(member.memberId, this.#nowMs + member.rebalanceTimeoutMs);
    return REBALANCE_IN_PROGRESS;
  }

  #isWaitingForOthers(member: ConsumerMember): boolean {
    const held = heldIn(this.#group);
    const target = this.#group.targets.get(member.memberId) ?? noPartitions;
    return [...target].some((key) => !member.assigned.has(key) && held.has(key));
  }

  #findClassic(identity: MemberIdentity, generation: number): ConsumerMember | number {
    const member = findLeaving(this.#group, identity);
    if (typeof member === 'number') return member;
    if (member.classic === null) return UNKNOWN_MEMBER_ID;
    return member.epoch === generation ? member : ILLEGAL_GENERATION;
  }

  /** An error code for each. */
  leave(identities: readonly MemberIdentity[], done: (errorCodes: readonly number[]) => void): void {
    this.removeExpired();
    const found = identities.map((identity) => {
      const isByInstance = identity.memberId === '' && identity.instanceId !== null;
      return isByInstance
        ? (findInstance(this.#group, identity.instanceId) ?? UNKNOWN_MEMBER_ID)
        : findLeaving(this.#group, identity);
    });
    const gone = found.flatMap((each) => (typeof each === 'number' ? [] : [each.memberId]));
    const response = (errorCode: number): void =>
      done(found.map((each) => (typeof each === 'number' ? each : errorCode)));
    if (gone.length === 0) response(NONE);
    else this.#remove(gone, response);
  }

  // ---- offsets

  /** Validates an offset commit and returns an error code. */
  checkCommit(
    { memberId, instanceId }: MemberIdentity,
    epoch: number,
    { isTransactional, isOld }: { readonly isTransactional: boolean; readonly isOld: boolean },
  ): number {
    this.removeExpired();
    const { members } = this.#group;
    if (epoch < 0 && members.size === 0) return NONE;
    if (isTransactional && epoch === -1 && memberId === '' && instanceId === null) return NONE;
    const member = members.get(memberId);
    if (member === undefined) return UNKNOWN_MEMBER_ID;
    if (!isTransactional && isOld && member.classic === null) return UNSUPPORTED_VERSION;
    return checkEpoch(member, epoch);
  }

  /** `memberId` is null for a non-member. */
  checkFetch(memberId: string | null, epoch: number): number {
    this.removeExpired();
    if (memberId === null && epoch < 0) return NONE;
    const member = this.#group.members.get(memberId ?? '');
    return member === undefined ? UNKNOWN_MEMBER_ID : checkEpoch(member, epoch);
  }

  // ---- time

  get #nowMs(): number {
    return this.#context.runtime.monotonicMs();
  }

  #touch({ memberId, classic }: ConsumerMember): void {
    const sessionMs = classic?.sessionTimeoutMs ?? this.#context.sessionTimeoutMs;
    this.#sessionEndsMs.set(memberId, this.#nowMs + sessionMs);
  }

  #alive(memberId: string): void {
    const member = this.#group.members.get(memberId);
    if (member === undefined) return;
    this.#touch(member);
    if (member.classic !== null) return;
    if (member.state !== 'unrevoked') this.#limitsMs.delete(memberId);
    else if (!this.#limitsMs.has(memberId)) this.#limitsMs.set(memberId, this.#nowMs + member.rebalanceTimeoutMs);
  }

  /** The next member expiry; Infinity if no member can expire. */
  get nextDeadlineMs(): number {
    return Math.min(...[...this.#group.members.keys()].map((memberId) => this.#endMsOf(memberId)));
  }

  #endMsOf(memberId: string): number {
    const never = Number.POSITIVE_INFINITY;
    if (this.#context.isInProcess(memberId)) return never;
    const sessionEndsMs = this.#context.isConnected(memberId) ? never : this.#sessionEndsMs.get(memberId);
    return Math.min(sessionEndsMs ?? never, this.#limitsMs.get(memberId) ?? never);
  }

  removeExpired(): void {
    const gone = [...this.#group.members.keys()].filter((memberId) => this.#endMsOf(memberId) <= this.#nowMs);
    if (gone.length > 0) this.#remove(gone, () => {});
  }

  // ---- changes

  #remove(memberIds: readonly string[], done: (errorCode: number) => void): void {
    const { topics, runtime } = this.#context;
    const remaining = [...this.#group.members.values()].filter(({ memberId }) => !memberIds.includes(memberId));
    const next = removeMembers(this.#group, memberIds, topics);
    if (remaining.length === 0 || remaining.some(({ classic }) => classic === null)) {
      this.#context.write(next, done);
      return;
    }
    const classic = toClassicGroup({ ...next, epoch: this.#group.epoch }, topics, runtime.wallClockMs());
    this.#context.downgrade(classic, true, done);
  }

  /** Applies a persisted state. */
  become(group: ConsumerGroup): void {
    this.#group = group;
    for (const deadlines of [this.#sessionEndsMs, this.#limitsMs])
      for (const memberId of deadlines.keys()) if (!group.members.has(memberId)) deadlines.delete(memberId);
  }
}

function checkEpoch({ epoch, classic }: ConsumerMember, given: number): number {
  if (given === epoch) return NONE;
  return classic === null ? STALE_MEMBER_EPOCH : ILLEGAL_GENERATION;
}
