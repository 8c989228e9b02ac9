import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { TopicMetadata } from '@sendonce/kafka-protocol/transport';
import { topicTagOf } from './topic-tag.ts';

/** One topic, from its creation to its deletion. Offsets belong to it, not to its name. Compared by reference. */
export interface Incarnation {
  readonly clusterId: string | undefined;
  /** `undefined` while the cluster has no topic IDs, as before an upgrade. */
  readonly topicId: string | undefined;
  /** See {@link topicTagOf}; `null` without a topic ID. */
  readonly tag: string | null;
  /** How many partitions it had when it was found to replace another topic; 0 if it is not known to. */
  readonly recreatedCount: number;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

interface History {
  readonly current: Mutable<Incarnation>;
  readonly previousId: string | undefined;
  wasMissing: boolean;
  /** Consecutive responses with the previous ID. */
  staleCount: number;
}

/** After so many responses with the previous ID, it was the current one that came from a lagging broker. */
const staleResponsesMax = 10;

/** Follows which topic each name stands for. */
export class Incarnations {
  readonly #histories = new Map<string, History>();

  /** The latest, also while the topic is missing. */
  of(topic: string): Incarnation | undefined {
    return this.#histories.get(topic)?.current;
  }

  /** Returns false for metadata of the previous incarnation, from a broker that lags behind. */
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
    const current = { clusterId, topicId, tag, recreatedCount: history === undefined ? 0 : partitions.length };
    this.#histories.set(topic, { current, previousId: history?.current.topicId, wasMissing: false, staleCount: 0 });
    return true;
  }

  /** Records that stored state has shown an earlier topic of this name. */
  noteRecreated(topic: string, partitionCount: number): void {
    const current = this.#histories.get(topic)?.current;
    if (current !== undefined) current.recreatedCount ||= partitionCount;
  }
}

/** Without topic IDs, a recreation shows only if the topic was seen missing. */
function isReplaced({ current, wasMissing }: History, clusterId: string | undefined, topicId: string | undefined) {
  if (current.clusterId !== undefined && current.clusterId !== clusterId) return true;
  return topicId === undefined || current.topicId === undefined ? wasMissing : topicId !== current.topicId;
}
