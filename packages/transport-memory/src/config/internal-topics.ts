/** The transaction coordinators' state topic. */
export const stateTopic = '__transaction_state';
/** The group coordinators' state topic. */
export const offsetsTopic = '__consumer_offsets';

/**
 * Partition count of {@link offsetsTopic}. Kafka's default of 50 is for clusters with many groups. `__transaction_state` likewise has only
 * one partition for each broker, where Kafka has 50.
 */
export const offsetsPartitions = 3;

/** Clients may read internal topics but not write to them. */
export function isInternal(topic: string): boolean {
  return topic === stateTopic || topic === offsetsTopic;
}

/** Java's `String.hashCode` without the sign, which Kafka uses to map a group or transactional ID to a partition. */
export function hashOf(text: string): number {
  let hash = 0;
  for (let index = 0; index < text.length; index++) hash = (Math.imul(hash, 31) + text.charCodeAt(index)) | 0;
  return hash & 0x7fffffff;
}

export const offsetsPartitionOf = (groupId: string): number => hashOf(groupId) % offsetsPartitions;

/** Configuration shared by the internal topics. */
export const internalTopicOptions = {
  segmentBytes: 128 * 1024,
  maxMessageBytes: 0x7fffffff,
  configs: { 'cleanup.policy': 'compact' },
} as const;
