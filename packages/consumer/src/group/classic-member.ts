import { defaultRequestTimeoutMs, within } from '@sendonce/foundation';
import { longestTimerMs } from '@sendonce/foundation/option-reader';
import { heartbeat, joinGroup, leaveGroup, protocolErrorCodes, syncGroup } from '@sendonce/kafka-protocol';
import type { WatchedOptions } from '../cluster/request-watch.ts';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { assignPartitions, checkGroupSize, isCooperative, keepOwners, protocolNames } from './assignment.ts';
import { GroupError, groupActionFor } from './group-errors.ts';
import {
  areSameTopics,
  type GroupMember,
  type MemberDependencies,
  type MemberState,
  nextState,
} from './group-member.ts';
import {
  type Assignment,
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
  mayBeEager,
} from './member-messages.ts';

/**
 * When JoinGroup and SyncGroup are checked for a lost response. The coordinator responds only once all members have joined, so the check
 * often mistakes that wait for a loss. This is harmless: repeating a request keeps the member's registration.
 */
const joinCheckAfterMs = 10_000;
/** How long the leader waits for fresh partition counts if it has cached ones. Its session would not outlast two slow responses. */
const freshCountsMs = 5_000;
/** After this many heartbeats since the last join, a JoinGroup request that timed out earlier is no longer expected to reach the broker. */
const lateJoinHeartbeats = 5;

interface JoinedMember {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly metadata: Uint8Array;
}

/**
 * Whether a restarted static member can keep the assignment that it inherited. The assignment must be known to involve no pending
 * revocation, which a `basis` shows, and must have been computed for the same topics.
 */
function isComputedFor(topics: readonly string[], { basis }: Assignment): boolean {
  return basis !== null && areSameTopics(basis.topics, topics);
}

function includesAll(partitions: readonly TopicPartition[], wanted: readonly TopicPartition[]): boolean {
  const names = new Set(partitions.map(nameOf));
  return wanted.every((partition) => names.has(nameOf(partition)));
}

/**
 * A group member that uses the classic protocol: JoinGroup, SyncGroup, Heartbeat and LeaveGroup.
 */
export class ClassicMember implements GroupMember {
  readonly groupProtocol = 'classic';
  state: MemberState = 'outside';
  memberId = '';
  generation = -1;
  isAssignedByBroker = false;
  assignedCounts: ReadonlyMap<string, number> = new Map();
  readonly #deps: MemberDependencies;
  #protocol: string | null = null;
  /** Whether this static member joined without a member ID. The coordinator may then give it the assignment of the process it replaces. */
  #mayInherit = false;
  /**
   * How many JoinGroup requests of this static member, sent without a member ID, got no response and may still arrive. The coordinator
   * takes a late one for a new process with the same instance ID, and fences this member. The member therefore rejoins after one fencing
   * per such request, but no more, so that two real processes with the same ID do not displace each other for ever.
   */
  #unacknowledgedJoins = 0;
  #heartbeatsSinceJoin = 0;
  /**
   * Whether this static member may rejoin once if it is fenced before SyncGroup succeeds. A coordinator that restarts at that point may
   * forget the new member ID, and fence the member although no other process has joined.
   */
  #mayReclaim = true;
  /** Whether this member, as the leader, left all partitions with their owners (see `#assign`), and so must start another rebalance. */
  #hasDeferred = false;
  /** Whether the group may contain another client that prefers an eager protocol. See {@link Assignment.isMixed}. */
  #isMixed = false;
  /** Whether the last DescribeGroups response showed only members that use a cooperative protocol. */
  #areAllCooperative = false;
  /** The topics that this member subscribed to in its last JoinGroup request. */
  #subscribed: readonly string[] = [];

  constructor(deps: MemberDependencies) {
    this.#deps = deps;
  }

  /**
   * Whether this member keeps its partitions during a rebalance. If some members prefer an eager protocol, any rebalance may select it,
   * and the leader then reassigns partitions without waiting for their owners. In such a group the partitions are revoked first, as the
   * Java client does if it offers both kinds of protocol.
   */
  get keepsPartitions(): boolean {
    return isCooperative(this.#protocol) && (!this.#isMixed || this.#areAllCooperative);
  }

  get mustRejoin(): boolean {
    return this.#hasDeferred || !areSameTopics(this.#subscribed, this.#deps.subscription.topics);
  }

  async join(owned: readonly TopicPartition[], loseAll: (reason: string) => void): Promise<readonly TopicPartition[]> {
    const { coordinator, driver, groupId, groupInstanceId } = this.#deps;
    this.#become('joining');
    const joined = await this.#join(owned);
    this.#become('syncing');
    const turnsEager =
      !isCooperative(joined.protocolName) && (this.#protocol === null || isCooperative(this.#protocol));
    this.#hasDeferred = false;
    this.#protocol = joined.protocolName;
    // In a KIP-848 group, the JoinGroup response names no leader.
    this.isAssignedByBroker = joined.leader === '';
    const isLeader = joined.leader === joined.memberId;
    const assignments = isLeader ? await this.#assign(joined.protocolName ?? '', joined.members, turnsEager) : [];
    if (!isLeader) this.assignedCounts = new Map();
    const { body } = await coordinator.request(
      syncGroup,
      {
        groupId,
        generationId: joined.generationId,
        memberId: joined.memberId,
        groupInstanceId,
        protocolType,
        protocolName: joined.protocolName,
        assignments,
      },
      this.#joinOptions,
    );
    this.#check(body.errorCode, 'SyncGroup');
    this.#become('stable');
    const topics = this.#subscribed;
    const assignment = decodeAssignment(body.assignment);
    this.#isMixed = assignment.isMixed;
    if (!this.#isMixed) this.#areAllCooperative = false;
    else if (isCooperative(this.#protocol)) void this.#describeMembers();
    if (turnsEager && !includesAll(assignment.partitions, owned))
      loseAll('the group switched to an eager rebalance protocol, led by another client.');
    const isOutdated = this.#mayInherit && !isComputedFor(topics, assignment);
    this.#mayInherit = false;
    // Joining again replaces the outdated assignment: the request's metadata has a new generation, and changed metadata starts a
    // rebalance.
    if (isOutdated) return this.join(owned, loseAll);
    if (assignment.basis !== null) this.assignedCounts = assignment.basis.partitionCounts;
    const { partitions } = assignment;
    const { memberId, generationId, leader: leaderId, protocolName } = joined;
    driver?.onJoined({ memberId, generationId, leaderId, protocol: protocolName ?? '', partitions });
    return partitions.filter(({ topic }) => topics.includes(topic));
  }

  async heartbeat(): Promise<boolean> {
    const { coordinator, sessionTimeoutMs } = this.#deps;
    const { generation } = this;
    const { body } = await coordinator.request(
      heartbeat,
      this.#heartbeat,
      // The join's connection is open and idle. Opening another one to a slow broker could take the rest of the session.
      { connection: 'join', checkAfterMs: coordinator.heartbeatTimeoutMs(sessionTimeoutMs) },
    );
    // Ignore the response if it belongs to an earlier generation, or if the member is already rejoining.
    if (this.state !== 'stable' || generation !== this.generation) return false;
    if (groupActionFor(body.errorCode) === 'rejoin') {
      this.#deps.driver?.onHeartbeat(true);
      return true;
    }
    this.#check(body.errorCode, 'Heartbeat');
    if (++this.#heartbeatsSinceJoin >= lateJoinHeartbeats) this.#unacknowledgedJoins = 0;
    this.#mayReclaim = true;
    this.#deps.driver?.onHeartbeat(false);
    return this.mustRejoin;
  }

  async keepAlive(_: readonly TopicPartition[], isDelayed: () => boolean): Promise<void> {
    await this.#deps.coordinator.follow(heartbeat, this.#heartbeat, { connection: 'join', isDelayed }).catch(() => {});
  }

  async leave(timeoutMs: number): Promise<void> {
    const { coordinator, groupId, groupInstanceId } = this.#deps;
    const { memberId } = this;
    this.#lose();
    if (memberId === '' || groupInstanceId !== null) return;
    this.memberId = '';
    await coordinator.deliver(timeoutMs, (options) =>
      coordinator.request(leaveGroup, { groupId, memberId, members: [{ memberId }] }, options),
    );
  }

  get #heartbeat() {
    const { groupId, groupInstanceId } = this.#deps;
    return { groupId, generationId: this.generation, memberId: this.memberId, groupInstanceId };
  }

  /** The coordinator may hold JoinGroup and SyncGroup for the rebalance timeout, before its response even starts on its way. */
  get #joinOptions(): WatchedOptions {
    const timeoutMs = Math.min(longestTimerMs, this.#deps.rebalanceTimeoutMs + defaultRequestTimeoutMs);
    return { connection: 'join', timeoutMs, checkAfterMs: joinCheckAfterMs };
  }

  /** Resets the member's state after it has left the group or was removed from it. */
  #lose(): void {
    if (this.state !== 'outside') this.#become('outside');
    this.generation = -1;
    this.#protocol = null;
    this.assignedCounts = new Map();
  }

  async #join(owned: readonly TopicPartition[]) {
    const { coordinator, driver, groupId, groupInstanceId, subscription, sessionTimeoutMs, rebalanceTimeoutMs } =
      this.#deps;
    this.#subscribed = subscription.topics;
    const metadata = encodeSubscription({ topics: this.#subscribed, owned, generation: this.generation });
    const request = {
      groupId,
      groupInstanceId,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      protocolType,
      protocols: (driver?.protocols ?? protocolNames).map((name) => ({ name, metadata })),
    };
    const send = async () => {
      const { body } = await coordinator.request(joinGroup, { ...request, memberId: this.memberId }, this.#joinOptions);
      return body;
    };
    const claimsInstance = this.memberId === '' && groupInstanceId !== null;
    if (claimsInstance) this.#mayInherit = true;
    this.#heartbeatsSinceJoin = 0;
    let joined = await send().catch((error: unknown) => {
      if (claimsInstance) this.#unacknowledgedJoins++;
      throw error;
    });
    if (joined.errorCode === protocolErrorCodes.MEMBER_ID_REQUIRED) {
      this.memberId = joined.memberId;
      joined = await send();
    }
    this.#check(joined.errorCode, 'JoinGroup');
    this.memberId = joined.memberId;
    this.generation = joined.generationId;
    return joined;
  }

  /**
   * Finds out with DescribeGroups whether all members are cooperative, since JoinGroup sends the subscriptions only to the leader. During
   * a rebalance the coordinator shows no subscriptions, so the previous result is kept.
   */
  async #describeMembers(): Promise<void> {
    try {
      const { groupState, members } = (await this.#deps.coordinator.admin.describeClassicGroup(this.#deps.groupId))!;
      if (groupState === 'Stable')
        this.#areAllCooperative = !members.some(({ memberMetadata }) => mayBeEager(memberMetadata));
    } catch {
      this.#areAllCooperative = false;
    }
  }

  /** Computes every member's assignment, as the group leader. */
  async #assign(
    protocol: string,
    members: readonly JoinedMember[],
    turnsEager: boolean,
  ): Promise<{ memberId: string; assignment: Buffer }[]> {
    checkGroupSize(members.length, 0);
    const subscribers = members.map(({ memberId, metadata }) => decodeSubscription(memberId, metadata));
    const { cluster, runtime } = this.#deps;
    const wanted = [...new Set(subscribers.flatMap((each) => each.topics))];
    this.assignedCounts = await cluster.countPartitions(wanted, (request) => within(freshCountsMs, request, runtime));
    // When the group switches to an eager protocol, cooperative members have joined without revoking their partitions, and cannot commit
    // until they have received this assignment. So this assignment leaves all partitions with their owners, which can then finish and
    // commit. Another rebalance follows and moves the partitions.
    this.#hasDeferred = turnsEager && subscribers.some(({ owned }) => owned.length > 0);
    const assigned = this.#hasDeferred
      ? keepOwners(subscribers, this.assignedCounts)
      : assignPartitions(protocol, subscribers, this.assignedCounts);
    // If any member may prefer an eager protocol, the assignments say so. That member may become the leader after this one has left, and
    // then lead an eager rebalance.
    const isMixed = isCooperative(protocol) && members.some(({ metadata }) => mayBeEager(metadata));
    return subscribers.map(({ memberId, topics, owned }, index) => {
      const partitions = assigned.get(memberId)!;
      // An assignment that takes partitions from a member is not final: those partitions get a new owner only in the rebalance that the
      // member starts by rejoining. If a static member stops before it rejoins, its replacement must start that rebalance. So such an
      // assignment has no `basis`, which makes the replacement rejoin.
      const isFinal = !this.#hasDeferred && includesAll(partitions, owned);
      const partitionCounts = memberId === this.memberId ? this.assignedCounts : new Map<string, number>();
      const basis = members[index]!.groupInstanceId !== null && isFinal ? { topics, partitionCounts } : null;
      return { memberId, assignment: encodeAssignment(partitions, basis, isMixed && memberId !== this.memberId) };
    });
  }

  /** @throws {GroupError} */
  #check(errorCode: number, request: string): void {
    const action = this.#deps.coordinator.actionFor(errorCode);
    if (action === 'none') return;
    if (action === 'fenced' && this.#mayRejoinAfterFencing())
      this.#check(protocolErrorCodes.UNKNOWN_MEMBER_ID, request);
    if (action === 'lost' || action === 'fenced') {
      this.#lose();
      if (errorCode === protocolErrorCodes.UNKNOWN_MEMBER_ID) this.memberId = '';
    }
    throw new GroupError(errorCode, request);
  }

  /**
   * Whether this member should rejoin after it was fenced, because the cause may be its own late JoinGroup request or a coordinator
   * restart, and not another process with its instance ID. Each such possible cause allows only one rejoin.
   */
  #mayRejoinAfterFencing(): boolean {
    if (this.#unacknowledgedJoins > 0) this.#unacknowledgedJoins--;
    else if (this.#mayInherit && this.#mayReclaim) this.#mayReclaim = false;
    else return false;
    return true;
  }

  #become(next: MemberState): void {
    this.state = nextState(this.state, next);
  }
}

const protocolType = 'consumer';
