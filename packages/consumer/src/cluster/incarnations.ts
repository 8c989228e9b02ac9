import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { TopicMetadata } from '@sendonce/kafka-protocol/transport';
import { topicTagOf } from './topic-tag.ts';

/**
 * An incarnation is one topic from its creation to its deletion. A topic that is recreated under the same name is a new incarnation, in
 * which the old offsets mean nothing. Incarnations are compared by reference.
 *
 * A recreated topic is read from its beginning, and the `signal` of running handlers aborts. Without topic IDs, or after another client's
 * commit, a recreation shows only as a missing topic or a shorter log. If no consumer was running at the time, the option `from` applies,
 * unless the deduplicator has an offset of the old topic. If another cluster appears at the same address, the consumer joins its group
 * there, and uses any mirrored offsets.
 *
 * With `transactions`, an event of the deleted topic commits nothing. But a transactional commit names no topic ID, so it can overwrite
 * the new topic's offset within a second of the recreation, or while metadata is unavailable.
 *
 * @limit Consumer: Recreating a topic loses the events that consumers have not handled, so let them catch up first. On brokers before
 * Kafka 2.8, which have no topic IDs, a late commit or a pattern with `from: 'latest'` can also skip the new topic's first records
 * without a report. Stop consuming before you recreate a topic there.
 *
 * @limit Kafka transactions: If you recreate a topic that a consumer with `transactions` is reading, a late commit can overwrite the new
 * topic's offset. If the consumer stops before its next commit has repaired that, which takes up to 40 s, the new topic is handled twice. A
 * commit names its topic only by name. Stop consuming first.
 *
 * @limit Consumer: If you recreate a topic while a group with both classic and KIP-848 members is rebalancing, two members can handle its
 * first events, even with `transactions`. The classic protocol assigns topics only by name. Stop consuming first.
 */
export interface Incarnation {
  readonly clusterId: string | undefined;
  /** The topic's ID, or `undefined` while the cluster has no topic IDs, as before an upgrade. */
  readonly topicId: string | undefined;
  /** The digest that identifies this incarnation in commit metadata (see {@link topicTagOf}), or `null` without a topic ID. */
  readonly tag: string | null;
  /** The topic's partition count when the consumer found that it was recreated, or 0 if it is not known to be recreated. */
  readonly recreatedCount: number;
  /** Whether the previous incarnation was in another cluster, so that no topic need have been deleted. */
  readonly isMoved?: boolean;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

interface History {
  readonly current: Mutable<Incarnation>;
  readonly previousId: string | undefined;
  wasMissing: boolean;
  /** How many metadata responses in a row have reported `previousId` instead of the current topic ID. */
  staleCount: number;
}

/**
 * Metadata with a topic's previous ID normally comes from a lagging broker, and is ignored. After this many such responses in a row, that
 * ID is accepted: it must have been the other ID that came from a lagging broker.
 */
const staleResponsesMax = 10;

/** Tracks the current incarnation of each topic name, to notice when a topic is deleted and created again. */
export class Incarnations {
  readonly #histories = new Map<string, History>();

  /** Returns the topic's latest known incarnation, even while the topic is missing from the cluster. */
  of(topic: string): Incarnation | undefined {
    return this.#histories.get(topic)?.current;
  }

  /** Applies a topic's metadata. Returns false if the metadata describes the previous incarnation, and so comes from a lagging broker. */
  learn(clusterId: string | undefined, { topic, topicId, errorCode, partitions }: TopicMetadata): boolean {
    const history = this.#histories.get(topic);
    if (history !== undefined && errorCode === protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION) history.wasMissing = true;
    if (partitions.length === 0) return true;
    if (history !== undefined && !isReplaced(history, clusterId, topicId)) {
      history.wasMissing = false;
      history.staleCount = 0;
      if (topicId === undefined || history.current.topicId !== undefined) return true;
      history.current.topicId = topicId;
      history.current.tag = topicTagOf(clusterId, topic, topicId);
      return true;
    }
    const isSameCluster = history !== undefined && history.current.clusterId === clusterId;
    if (isSameCluster && topicId !== undefined && topicId === history.previousId)
      if (history.staleCount++ < staleResponsesMax) return false;
    const tag = topicId === undefined ? null : topicTagOf(clusterId, topic, topicId);
    const isMoved = history?.current.clusterId !== undefined && !isSameCluster;
    const current = { clusterId, topicId, tag, recreatedCount: history === undefined ? 0 : partitions.length, isMoved };
    this.#histories.set(topic, { current, previousId: history?.current.topicId, wasMissing: false, staleCount: 0 });
    return true;
  }

  /** Marks the topic as recreated, because a committed or stored offset belongs to an earlier topic of this name. */
  noteRecreated(topic: string, partitionCount: number, isMoved = false): void {
    const current = this.#histories.get(topic)?.current;
    if (current === undefined || current.recreatedCount > 0) return;
    current.recreatedCount = partitionCount;
    current.isMoved = isMoved;
  }
}

/** Whether the metadata describes another incarnation. Without topic IDs, that shows only if the topic was seen missing in between. */
function isReplaced({ current, wasMissing }: History, clusterId: string | undefined, topicId: string | undefined) {
  if (current.clusterId !== undefined && current.clusterId !== clusterId) return true;
  return topicId === undefined || current.topicId === undefined ? wasMissing : topicId !== current.topicId;
}
