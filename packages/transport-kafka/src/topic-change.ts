import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { BrokerMetadata, TopicMetadata } from '@sendonce/kafka-protocol/transport';

// A response that shows a known topic as missing, replaced or smaller has either news or the past of a lagging broker. Believing the past
// moves record keys to other partitions, and makes a consumer start the topic again. Rejecting the news pins a client to a deleted topic.
// Metadata has no version, so these rules decide, in this order:
//
// 1. A broker applies the metadata log in order. If one that has described the known topic now contradicts it, the change is news.
// 2. A topic with one ID never shrinks.
// 3. A topic has not been replaced while its leader still serves it. A lagging leader serves a deleted topic too, so a second broker must
//    confirm that.
// 4. In all other cases the response is believed, so that one lagging broker can never pin a client.

export const isMissing = ({ errorCode }: TopicMetadata): boolean =>
  errorCode === protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;

/**
 * Whether `seen` shows the known topic as missing, replaced or smaller. Other errors say nothing about that.
 * @limit Connections: If a broker's metadata lags while you add partitions or recreate a topic, a client uses the outdated metadata until
 * it has asked a current broker. With fewer than two current brokers, or a lagging leader, it can even switch back to the deleted topic,
 * and two lagging brokers can keep it there. Sends can then fail or reach the deleted topic, and consumers can stall or repeat records.
 * Metadata has no version by which to tell the older of two answers. Make such changes only while all brokers are in touch with their
 * controller.
 * @limit Connections: If you restore a cluster's metadata from before a topic grew, running clients can keep the higher partition count. A
 * lower count looks the same as the answer of a lagging broker. Restart them.
 */
export function contradicts(seen: TopicMetadata, known: TopicMetadata): boolean {
  if (seen.partitions.length === 0) return isMissing(seen);
  const haveIds = seen.topicId !== undefined && known.topicId !== undefined;
  return (haveIds && seen.topicId !== known.topicId) || seen.partitions.length < known.partitions.length;
}

export const confirms = (seen: TopicMetadata | undefined, known: TopicMetadata): boolean =>
  seen !== undefined && seen.partitions.length > 0 && !contradicts(seen, known);

export const hasShrunk = ({ topicId, partitions }: TopicMetadata, known: TopicMetadata): boolean =>
  topicId !== undefined &&
  topicId === known.topicId &&
  partitions.length > 0 &&
  partitions.length < known.partitions.length;

export const areAlike = (one: TopicMetadata, other: TopicMetadata): boolean =>
  one.topicId === other.topicId && one.partitions.length === other.partitions.length;

/** Returns the two brokers of rule 3, the leader first, or none if `brokers` has no such pair. */
export function brokersToConfirm({ partitions }: TopicMetadata, brokers: readonly BrokerMetadata[]): BrokerMetadata[] {
  const leaders = brokers.filter(({ brokerId }) => partitions.some(({ leader }) => leader === brokerId));
  return leaders.length === 0 || brokers.length < 2 ? [] : [...new Set([...leaders, ...brokers])].slice(0, 2);
}
