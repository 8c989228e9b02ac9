import { SendonceError, within } from '@sendonce/kafka-protocol/common';
import type { ClusterView } from './cluster/cluster-view.ts';
import type { Membership } from './group/membership.ts';
import { nameOf, type TopicPartition } from './model/topic-partition.ts';
import { clusterSource, topicSourceOf } from './observe/error-sources.ts';
import type { Observer } from './observe/observer.ts';
import type { OngoingErrors } from './observe/ongoing-errors.ts';
import type { Supervisor } from './observe/supervisor.ts';
import type { ResolvedOptions } from './options.ts';
import type { AssignedPartitions } from './partition/assigned-partitions.ts';
import type { Partition } from './partition/partition.ts';
import type { Subscription } from './subscription.ts';
import { Condition } from './time/condition.ts';

interface Dependencies extends Pick<ResolvedOptions, 'runtime' | 'metadataMaxAgeMs'> {
  readonly assigned: AssignedPartitions;
  readonly cluster: ClusterView;
  readonly errors: OngoingErrors;
  readonly membership: Membership;
  readonly observer: Observer;
  readonly partitions: ReadonlyMap<string, Partition>;
  readonly subscription: Subscription;
  readonly supervisor: Supervisor;
  readonly rejoin: () => void;
}

/** Errors that end sooner are not reported. */
const graceMs = 10_000;
/** The metadata refresh interval while a topic is missing or the cluster is unreachable. */
const missingTopicMs = 5_000;
/** How long a rebalance waits for the list of topics. */
const matchMaxMs = 1_000;

/** Follows the topics' metadata, and has the member rejoin or partitions replaced when topics or the cluster change. */
export class TopicWatch {
  readonly #deps: Dependencies;
  readonly #due: Condition;
  /** The topics that are reported as unreadable. */
  #unreadable: readonly string[] = [];
  #clusterId: string | undefined;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#due = new Condition(deps.runtime);
    deps.cluster.onUpdate(() => this.#compare());
    deps.supervisor.onClose(() => this.#due.notify());
  }

  /** Another member may have started the rebalance for a new topic. Subscribing to it now saves a second one. */
  async matchBeforeJoin(): Promise<void> {
    const { cluster, runtime, subscription } = this.#deps;
    const updating = subscription.update();
    if (!subscription.isKnown) await updating;
    else await within(matchMaxMs, Promise.allSettled([updating]), runtime);
    const known = cluster.partitionCounts;
    if (subscription.topics.some((topic) => !known.has(topic))) this.#due.notify();
  }

  /** Refreshes at once if a topic is missing, or may have changed since the assignment that a static leader inherited. */
  watchGroupTopics(): void {
    const { cluster, membership } = this.#deps;
    const { assignedCounts } = membership.current;
    cluster.watch(assignedCounts.keys());
    const known = cluster.partitionCounts;
    if ([...assignedCounts].some(([topic, count]) => count === 0 || known.get(topic) !== count)) this.#due.notify();
  }

  /**
   * Refreshes metadata periodically. The group leader starts a rebalance when a topic is created,
   * extended or deleted.
   */
  async run(): Promise<void> {
    const { cluster, errors, membership, metadataMaxAgeMs, rejoin, subscription, supervisor } = this.#deps;
    for (let waitMs = 0; !supervisor.isClosed; ) {
      if (waitMs > 0) await this.#due.wait(waitMs);
      if (supervisor.isClosed) return;
      try {
        if (subscription.hasPatterns) await subscription.update();
        await cluster.refresh();
        errors.ended(clusterSource);
      } catch (error) {
        errors.failed(clusterSource, error, graceMs);
      }
      const now = cluster.partitionCounts;
      if ([...membership.current.assignedCounts].some(([topic, count]) => (now.get(topic) ?? count) !== count))
        rejoin();
      if (membership.current.state === 'stable' && membership.current.mustRejoin) rejoin();
      const isAnyMissing =
        this.#reportTopicErrors() ||
        subscription.mainTopics.length === 0 ||
        [...membership.current.assignedCounts.values()].includes(0);
      const isReachable = errors.find(clusterSource) === undefined;
      waitMs = isAnyMissing || !isReachable ? missingTopicMs : metadataMaxAgeMs;
    }
  }

  refreshSoon(): void {
    this.#due.notify();
  }

  /** Call after each join, with the member's full assignment. */
  confirmAssignment(assignment: readonly TopicPartition[]): void {
    for (const each of assignment) this.#deps.partitions.get(nameOf(each))?.confirmAssignment();
    this.#compare();
  }

  /** Reports unreadable topics, and returns whether there are any. */
  #reportTopicErrors(): boolean {
    const { cluster, errors, subscription } = this.#deps;
    const { faults } = cluster;
    // A deleted topic no longer matches a pattern.
    const subscribed = new Set(subscription.topics);
    for (const topic of this.#unreadable) if (!subscribed.has(topic)) errors.ended(topicSourceOf(topic));
    this.#unreadable = faults.filter(({ fault }) => fault !== null).map(({ topic }) => topic);
    for (const { topic, fault } of faults) {
      if (fault === null) errors.ended(topicSourceOf(topic));
      else errors.failed(topicSourceOf(topic), new SendonceError(fault, { code: 'TOPIC_UNREADABLE', retriable: true }));
    }
    return this.#unreadable.length > 0;
  }

  /** Binds each assigned partition to one incarnation of its topic, and replaces it when the topic or the cluster is another one. */
  #compare(): void {
    const { assigned, cluster, membership, rejoin } = this.#deps;
    const from = this.#clusterId;
    this.#clusterId = cluster.clusterId;
    for (const partition of assigned.list) {
      const current = cluster.incarnationOf(partition.topic);
      partition.bindTo(current);
      if (partition.incarnation === current) continue;
      // KIP-848 assigns topic IDs, so the new topic may go to another member. Another cluster does not know this member at all.
      const needsAssignment =
        membership.current.groupProtocol === 'consumer' || partition.incarnation?.clusterId !== current?.clusterId;
      assigned.replace(partition, current!, needsAssignment);
      if (needsAssignment) rejoin();
    }
    if (from !== undefined && from !== this.#clusterId) this.#clusterChanged(from, this.#clusterId!);
  }

  #clusterChanged(from: string, to: string): void {
    const { errors, observer, rejoin } = this.#deps;
    rejoin();
    observer.event({ type: 'cluster-changed', from, to });
    errors.happened(
      clusterSource,
      `The brokers now belong to cluster ${to} instead of ${from}. The consumer joins its group there, and continues at that group's offsets or else at the beginning of each topic. Unhandled messages of the old cluster are not read. If this is unexpected, check the broker addresses.`,
      'SENDONCE_CLUSTER_CHANGED',
    );
  }
}
