import { type Runtime, SendonceError } from '@sendonce/producer-core/transport';
import type { ClusterView } from './cluster/cluster-view.ts';
import { GroupError, type GroupMember } from './group/group-member.ts';
import type { GroupMetadata } from './model/handler.ts';
import { nameOf } from './model/topic-partition.ts';
import { clusterSource, eventLoopSource, groupSource, topicSourceOf } from './observe/error-sources.ts';
import type { Observer } from './observe/observer.ts';
import type { OngoingErrors } from './observe/ongoing-errors.ts';
import type { AssignedPartitions } from './partition/assigned-partitions.ts';
import { TopicIdentities } from './partition/topic-identities.ts';
import type { Subscription } from './subscription.ts';
import { backoffMs } from './time/backoff.ts';
import { Condition } from './time/condition.ts';
import { within } from './time/within.ts';

export interface GroupLoopOptions {
  readonly heartbeatIntervalMs: number;
  readonly sessionTimeoutMs: number;
  readonly drainTimeoutMs: number;
  readonly metadataMaxAgeMs: number;
}

/** Errors that end sooner, as in a coordinator change, are not reported. */
const graceMs = 10_000;
/** Maximum backoff for errors that need an operator. */
const longestPauseMs = 30_000;
/** Maximum backoff for transient errors. */
const longestRetryMs = 2_000;
/** The metadata refresh interval while a topic is missing or the cluster is unreachable. */
const missingTopicMs = 5_000;
/** How long a rebalance waits for the list of topics. */
const matchMaxMs = 1_000;

/**
 * Maintains group membership: joins, heartbeats, applies assignments and rejoins. Only `close`
 * stops it (rules H1, H5).
 */
export class GroupLoop {
  readonly #member: GroupMember;
  readonly #subscription: Subscription;
  readonly #assigned: AssignedPartitions;
  readonly #cluster: ClusterView;
  readonly #identities: TopicIdentities;
  readonly #runtime: Runtime;
  readonly #observer: Observer;
  readonly #errors: OngoingErrors;
  readonly #options: GroupLoopOptions;
  /** Notified after each successful join. */
  readonly #joined: Condition;
  readonly #wakeUp: Condition;
  /** Notified only on shutdown. */
  readonly #closing: Condition;
  /** Notified when metadata should be refreshed early, and on shutdown. */
  readonly #topicsDue: Condition;
  #isClosing = false;
  #isOver = false;
  /** The topics that are reported as unreadable. */
  #unreadable: readonly string[] = [];
  /**
   * Once fenced, the member stays out: rejoining would fence the other instance, and so on for
   * ever.
   */
  #fencedBy: GroupError | null = null;
  /** A rebalance is in progress, or is needed. */
  #isRejoinDue = false;
  /** When the coordinator last confirmed this membership. */
  #confirmedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    member: GroupMember,
    subscription: Subscription,
    assigned: AssignedPartitions,
    cluster: ClusterView,
    runtime: Runtime,
    observer: Observer,
    errors: OngoingErrors,
    options: GroupLoopOptions,
    joined: Condition,
  ) {
    this.#member = member;
    this.#subscription = subscription;
    this.#assigned = assigned;
    this.#cluster = cluster;
    this.#identities = new TopicIdentities(cluster, assigned, member, observer, errors, () => this.#rejoin());
    this.#runtime = runtime;
    this.#observer = observer;
    this.#errors = errors;
    this.#options = options;
    this.#joined = joined;
    this.#wakeUp = new Condition(runtime);
    this.#closing = new Condition(runtime);
    this.#topicsDue = new Condition(runtime);
  }

  /** Each ends after `close` and `end`, and can be run again after an error. */
  get loops(): readonly (() => Promise<void>)[] {
    return [() => this.#sendHeartbeats(), () => this.#watchTopics(), () => this.#stayInGroup()];
  }

  async #stayInGroup(): Promise<void> {
    for (let failures = 0; !this.#isClosing; ) {
      if (this.#fencedBy !== null) {
        this.#errors.failed(groupSource, this.#fencedBy);
        await this.#wakeUp.wait(longestPauseMs);
        continue;
      }
      try {
        await this.#round();
        failures = 0;
        this.#errors.ended(groupSource);
        this.#joined.notify();
        while (!this.#isClosing && !this.#isRejoinDue) await this.#wakeUp.wait();
      } catch (error) {
        if (this.#isClosing) break;
        this.#handleGroupError(error);
        const isRefused = error instanceof GroupError && error.action === 'refused';
        this.#errors.failed(groupSource, error, isRefused ? 0 : this.#options.sessionTimeoutMs);
        const longestMs = isRefused ? longestPauseMs : longestRetryMs;
        await this.#closing.wait(backoffMs(++failures, longestMs, this.#runtime));
      }
    }
  }

  /** Stops rejoining. Heartbeats continue, so that the partitions can be revoked gracefully. */
  close(): void {
    this.#isClosing = true;
    this.#wakeUp.notify();
  }

  /** Stops heartbeats and metadata refreshes. */
  end(): void {
    this.#isOver = true;
    this.#closing.notify();
    this.#topicsDue.notify();
  }

  /** Joins the group and applies the assignment. */
  async #round(): Promise<void> {
    const { drainTimeoutMs } = this.#options;
    this.#isRejoinDue = false;
    if (!this.#member.keepsPartitions) await this.#assigned.release(this.#assigned.list, drainTimeoutMs);
    if (this.#subscription.hasPatterns) await this.#matchBeforeJoin();
    if (this.#isClosing) return;
    const assignment = await this.#member.join(this.#assigned.list, (reason) => this.#assigned.lose(reason));
    this.#confirmedAtMs = this.#runtime.monotonicMs();
    if (this.#isClosing) return;
    this.#watchGroupTopics();
    const names = new Set(assignment.map(nameOf));
    const revoked = this.#assigned.list.filter(({ name }) => !names.has(name));
    const added = assignment.filter((partition) => !this.#assigned.partitions.has(nameOf(partition)));
    const { groupId, memberId, groupInstanceId, generation } = this.#member;
    const group: GroupMetadata = { groupId, memberId, generationId: generation, groupInstanceId };
    for (const partition of this.#assigned.list) if (names.has(partition.name)) partition.confirmOwner(group);
    this.#assigned.take(added, group);
    this.#identities.assigned(assignment);
    // With KIP-848 the assignment may be the first sign that a topic now exists.
    for (const { topic } of added) if (this.#cluster.faultOf(topic) === null) this.#errors.ended(topicSourceOf(topic));
    // Likewise, a revocation may be the first sign that it was deleted.
    if (revoked.length > 0 && this.#member.groupProtocol === 'consumer') this.#topicsDue.notify();
    if (added.length > 0)
      this.#observer.event({
        type: 'partitions-assigned',
        partitions: added,
        generation,
        groupProtocol: this.#member.groupProtocol,
      });
    await this.#assigned.release(revoked, drainTimeoutMs);
    // Revoked partitions are reassigned only once the coordinator knows that they were released.
    if (revoked.length > 0 || (added.length > 0 && this.#member.confirms)) this.#isRejoinDue = true;
    if (this.#member.mustRejoin) this.#isRejoinDue = true;
  }

  /** Another member may have started the rebalance for a new topic. Subscribing to it now saves a second one. */
  async #matchBeforeJoin(): Promise<void> {
    const subscription = this.#subscription;
    const updating = subscription.update();
    if (!subscription.isKnown) await updating;
    else await within(matchMaxMs, Promise.allSettled([updating]), this.#runtime);
    const known = this.#cluster.partitionCounts;
    if (subscription.topics.some((topic) => !known.has(topic))) this.#topicsDue.notify();
  }

  /** Sends heartbeats, independently of handlers. */
  async #sendHeartbeats(): Promise<void> {
    const { drainTimeoutMs, heartbeatIntervalMs, sessionTimeoutMs } = this.#options;
    for (let failures = 0; !this.#isOver; ) {
      // A failed heartbeat is retried early: a new coordinator may have a rebalance pending.
      const pauseMs = failures === 0 ? heartbeatIntervalMs : backoffMs(failures, heartbeatIntervalMs, this.#runtime);
      const dueMs = this.#runtime.monotonicMs() + pauseMs;
      await this.#closing.wait(pauseMs);
      const lateMs = this.#runtime.monotonicMs() - dueMs;
      if (this.#isOver) return;
      if (this.#member.state !== 'stable') {
        // During a rebalance the coordinator does not respond until the other members have revoked
        // their partitions.
        if (this.#isUnconfirmedFor(drainTimeoutMs + sessionTimeoutMs)) this.#hold();
        continue;
      }
      // The event loop was blocked for longer than the session timeout: the partitions may have
      // been reassigned.
      if (lateMs + heartbeatIntervalMs >= sessionTimeoutMs) this.#wasFrozen(lateMs);
      try {
        if (await this.#member.heartbeat(this.#assigned.list)) this.#rejoin();
        this.#confirmedAtMs = this.#runtime.monotonicMs();
        if (this.#member.groupProtocol === 'consumer') this.#passOnEpoch();
        for (const partition of this.#assigned.list) partition.releaseHold();
        this.#errors.ended(groupSource);
        // The outage may be over, and a paused consumer has no other reason to request metadata.
        if (this.#errors.find(clusterSource) !== undefined) this.#topicsDue.notify();
        failures = 0;
      } catch (error) {
        failures++;
        this.#handleGroupError(error);
        // A member that must rejoin reports the result of that instead.
        if (!this.#isRejoinDue) this.#errors.failed(groupSource, error, graceMs);
        // The partitions may have been reassigned, and every message would be handled twice until
        // the coordinator responds.
        if (this.#isUnconfirmedFor(sessionTimeoutMs)) this.#hold();
      }
    }
  }

  /**
   * The member epoch rises whenever any member joins or leaves, without a rejoin, and transactions
   * with the old epoch are rejected.
   */
  #passOnEpoch(): void {
    const generationId = this.#member.generation;
    for (const partition of this.#assigned.list) partition.confirmOwner({ ...partition.group, generationId });
  }

  /** Whether the coordinator has not confirmed this membership for `ms`. */
  #isUnconfirmedFor(ms: number): boolean {
    return this.#runtime.monotonicMs() - this.#confirmedAtMs >= ms;
  }

  #hold(): void {
    for (const partition of this.#assigned.list) partition.hold();
  }

  #wasFrozen(lateMs: number): void {
    this.#hold();
    this.#observer.event({ type: 'frozen', durationMs: lateMs });
    this.#errors.happened(
      eventLoopSource,
      `The event loop was blocked for ${(lateMs / 1_000).toFixed(1)} s, longer than sessionTimeoutMs, so this consumer's partitions may have been reassigned. Move CPU-heavy handlers to a worker thread.`,
      'SENDONCE_CONSUMER_FROZEN',
    );
  }

  /** Refreshes at once if a topic is missing, or may have changed since the assignment that a static leader inherited. */
  #watchGroupTopics(): void {
    const { assignedCounts } = this.#member;
    this.#cluster.watch(assignedCounts.keys());
    const known = this.#cluster.partitionCounts;
    if ([...assignedCounts].some(([topic, count]) => count === 0 || known.get(topic) !== count))
      this.#topicsDue.notify();
  }

  /**
   * Refreshes metadata periodically. The group leader starts a rebalance when a topic is created,
   * extended or deleted.
   */
  async #watchTopics(): Promise<void> {
    for (let waitMs = 0; !this.#isOver; ) {
      if (waitMs > 0) await this.#topicsDue.wait(waitMs);
      if (this.#isOver) return;
      try {
        if (this.#subscription.hasPatterns) await this.#subscription.update();
        await this.#cluster.refresh();
        this.#errors.ended(clusterSource);
      } catch (error) {
        this.#errors.failed(clusterSource, error, graceMs);
      }
      const now = this.#cluster.partitionCounts;
      if ([...this.#member.assignedCounts].some(([topic, count]) => (now.get(topic) ?? count) !== count))
        this.#rejoin();
      if (this.#member.state === 'stable' && this.#member.mustRejoin) this.#rejoin();
      const isAnyMissing =
        this.#reportTopicErrors() ||
        this.#subscription.mainTopics.length === 0 ||
        [...this.#member.assignedCounts.values()].includes(0);
      const isReachable = this.#errors.find(clusterSource) === undefined;
      waitMs = isAnyMissing || !isReachable ? missingTopicMs : this.#options.metadataMaxAgeMs;
    }
  }

  /** Reports unreadable topics, and returns whether there are any. */
  #reportTopicErrors(): boolean {
    const { faults } = this.#cluster;
    // A deleted topic no longer matches a pattern.
    const subscribed = new Set(this.#subscription.topics);
    for (const topic of this.#unreadable) if (!subscribed.has(topic)) this.#errors.ended(topicSourceOf(topic));
    this.#unreadable = faults.filter(({ fault }) => fault !== null).map(({ topic }) => topic);
    for (const { topic, fault } of faults) {
      if (fault === null) this.#errors.ended(topicSourceOf(topic));
      else
        this.#errors.failed(
          topicSourceOf(topic),
          new SendonceError(fault, { code: 'TOPIC_UNREADABLE', retriable: true }),
        );
    }
    return this.#unreadable.length > 0;
  }

  #handleGroupError(error: unknown): void {
    if (!(error instanceof GroupError)) return;
    const isOut = error.action === 'lost' || error.action === 'fenced';
    if (error.action === 'fenced') this.#fencedBy = error;
    if (isOut) this.#assigned.lose(error.message);
    if (isOut || error.action === 'rejoin') this.#rejoin();
  }

  #rejoin(): void {
    this.#isRejoinDue = true;
    this.#wakeUp.notify();
  }
}
