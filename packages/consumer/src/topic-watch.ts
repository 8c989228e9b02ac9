import { lossAdvice, SendonceError, within } from '@sendonce/foundation';
import { nameOf, type TopicPartition } from './model/topic-partition.ts';
import { clusterSource, topicSourceOf } from './observe/error-sources.ts';
import type { AssignedPartitions } from './partition/assigned-partitions.ts';
import type { OptionsAndParts } from './shared-parts.ts';
import { Condition } from './time/condition.ts';

interface Dependencies extends OptionsAndParts {
  readonly assigned: AssignedPartitions;
  readonly rejoin: () => void;
}

/** A metadata error that ends within this time is not reported. */
const graceMs = 10_000;
/** The metadata refresh interval while a topic is missing or the cluster is unreachable. */
const missingTopicMs = 5_000;
/** How long a join waits for the patterns to be matched against the cluster's topics. */
const matchMaxMs = 1_000;

/** Follows the topics' metadata. When a topic or the cluster changes, it makes the member rejoin or replaces the affected partitions. */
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

  /**
   * Matches the patterns before a join. Another member may have started the rebalance because of a new topic, and subscribing to that topic
   * now saves a second rebalance.
   */
  async matchBeforeJoin(): Promise<void> {
    const { cluster, runtime, subscription } = this.#deps;
    const updating = subscription.update();
    if (!subscription.isKnown) await updating;
    else await within(matchMaxMs, Promise.allSettled([updating]), runtime);
    const known = cluster.partitionCounts;
    if (subscription.topics.some((topic) => !known.has(topic))) this.#due.notify();
  }

  /**
   * Follows the metadata of the topics whose partitions this member, as the group's leader, has assigned to the members. The metadata is
   * refreshed at once if a topic is missing, or if its partition count differs from the one that the assignment was made for. That can
   * happen to a static leader, which may have inherited the assignment from before its restart.
   */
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
    for (let waitMs = 0; !supervisor.isClosed;) {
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

  /** Lets the partitions of recreated topics start once the group has assigned them. Call it after each join, with the full assignment. */
  confirmAssignment(assignment: readonly TopicPartition[]): void {
    for (const each of assignment) this.#deps.partitions.get(nameOf(each))?.confirmAssignment();
    this.#compare();
  }

  /** Reports unreadable topics, and returns whether there are any. */
  #reportTopicErrors(): boolean {
    const { cluster, errors, subscription } = this.#deps;
    const faults = cluster.faults.filter(
      ({ topic }) => !(cluster.isMissing(topic) && subscription.isFormerRetryTopic(topic)),
    );
    // The error of a topic that is no longer subscribed to ends, as when a deleted topic no longer matches a pattern.
    const subscribed = new Set(subscription.topics);
    for (const topic of this.#unreadable) if (!subscribed.has(topic)) errors.ended(topicSourceOf(topic));
    this.#unreadable = faults.filter(({ fault }) => fault !== null).map(({ topic }) => topic);
    for (const { topic, fault } of faults) {
      if (fault === null) errors.ended(topicSourceOf(topic));
      else errors.failed(topicSourceOf(topic), new SendonceError(fault, { code: 'TOPIC_UNREADABLE', retriable: true }));
    }
    return this.#unreadable.length > 0;
  }

  /**
   * Compares each assigned partition with the current metadata. If its topic was recreated or the cluster is another one, the topic has a
   * new *incarnation*, and the `Partition` object is replaced by a new one for that incarnation.
   */
  #compare(): void {
    const { assigned, cluster, membership, rejoin } = this.#deps;
    const from = this.#clusterId;
    this.#clusterId = cluster.clusterId;
    for (const partition of assigned.list) {
      const current = cluster.incarnationOf(partition.topic);
      partition.bindTo(current);
      if (partition.incarnation === current) continue;
      // The new topic's partition may not start until the group has assigned it again, in two cases. KIP-848 assigns partitions by topic
      // ID, so the recreated topic may go to another member. And a different cluster does not know this member at all.
      const needsAssignment =
        membership.current.isAssignedByBroker || partition.incarnation?.clusterId !== current?.clusterId;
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
      `The brokers now belong to cluster ${to} instead of ${from}. The consumer joins its group there, and continues at that group's offsets or else at the beginning of each topic. Unhandled messages of the old cluster are not read. If this is unexpected, check the broker addresses. ${lossAdvice}`,
      'SENDONCE_CLUSTER_CHANGED',
    );
  }
}
