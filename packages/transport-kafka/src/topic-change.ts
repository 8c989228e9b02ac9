import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { TopicMetadata } from '@sendonce/kafka-protocol/transport';

// A response that shows a known topic as missing, replaced or smaller has either news or the past of a lagging broker. Believing the past
// moves record keys to other partitions, and makes a consumer start the topic again. Rejecting the news pins a client to a deleted topic.
// Metadata has no version, so these rules decide, in this order:
//
// 1. A broker applies the metadata log in order. If one that has described the known topic now contradicts it, the change is news.
// 2. A topic with one ID never shrinks, and a deleted topic's ID never returns. Only a restore of the cluster's metadata does either, and
//    then every broker shows it.
// 3. Of three brokers, two that agree are believed. The leader alone cannot decide, because the lagging broker may have led the deleted topic.
// 4. Without such a majority, a topic has not been replaced while one of its leaders still describes it.

export interface KnownTopic {
  readonly topic: TopicMetadata;
  /** The advertised addresses of the brokers that have described this ID and partition count. */
  readonly describedBy: readonly string[];
  /** The ID that rule 1 has shown to be deleted, if any. */
  readonly deletedId: string | null;
}

/** What one listed broker says about a topic. */
export interface Description {
  readonly brokerId: number;
  readonly address: string;
  readonly topic: TopicMetadata;
}

export interface Decision {
  readonly topic: TopicMetadata;
  /** Whether it is not worth waiting for the remaining brokers. */
  readonly isFinal: boolean;
}

export const isMissing = ({ errorCode }: TopicMetadata): boolean =>
  errorCode === protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;

/** Whether `seen` shows the known topic as missing, replaced or smaller. Other errors say nothing about that. */
export function contradicts(seen: TopicMetadata, known: TopicMetadata): boolean {
  if (seen.partitions.length === 0) return isMissing(seen);
  const haveIds = seen.topicId !== undefined && known.topicId !== undefined;
  return (haveIds && seen.topicId !== known.topicId) || seen.partitions.length < known.partitions.length;
}

/** Returns the description that proves a change by rule 1. */
export function proofOfChange(known: KnownTopic, descriptions: readonly Description[]): Description | null {
  return (
    descriptions.find(({ address, topic }) => known.describedBy.includes(address) && contradicts(topic, known.topic)) ??
    null
  );
}

/** Decides between a known topic and the contradicting `seen`, given the descriptions that have arrived from `askedCount` brokers. */
export function decide(
  known: KnownTopic,
  seen: TopicMetadata,
  descriptions: readonly Description[],
  askedCount: number,
): Decision {
  const proof = proofOfChange(known, descriptions);
  if (proof !== null) return { topic: proof.topic, isFinal: true };
  const changed = descriptions.filter(({ topic }) => contradicts(topic, known.topic));
  const unchanged = descriptions.filter((each) => each.topic.partitions.length > 0 && !changed.includes(each));
  if (changed.length === askedCount) return { topic: seen, isFinal: true };
  const { topicId } = seen;
  if (!isMissing(seen) && topicId !== undefined && (topicId === known.topic.topicId || topicId === known.deletedId))
    return { topic: (unchanged[0] ?? known).topic, isFinal: unchanged.length > 0 };
  if (changed.length >= 2) return { topic: seen, isFinal: true };
  if (unchanged.length >= 2) return { topic: unchanged[0]!.topic, isFinal: true };
  const ofLeader = unchanged.find(({ brokerId, topic }) => isLedBy(topic, brokerId));
  return { topic: ofLeader?.topic ?? seen, isFinal: false };
}

export const isLedBy = ({ partitions }: TopicMetadata, brokerId: number): boolean =>
  partitions.some(({ leader }) => leader === brokerId);
