/** Where transaction coordinators keep what they know. */
export const stateTopic = '__transaction_state';
/** Where group coordinators keep what was committed. */
export const offsetsTopic = '__consumer_offsets';

/** Partitions of {@link offsetsTopic}: Kafka has 50, for clusters with many groups. */
export const offsetsPartitions = 3;

/** Topics that belong to the brokers: clients may read them, and not write. */
export function isInternal(topic: string): boolean {
  return topic === stateTopic || topic === offsetsTopic;
}

/** Java's hash of a text, without its sign: by it Kafka finds the partition of a group or a transactional id. */
export function hashOf(text: string): number {
  let hash = 0;
  for (let index = 0; index < text.length; index++) hash = (Math.imul(hash, 31) + text.charCodeAt(index)) | 0;
  return hash & 0x7fffffff;
}

export const offsetsPartitionOf = (groupId: string): number => hashOf(groupId) % offsetsPartitions;

/** What the logs of all coordinators are like. */
export const internalTopicOptions = {
  segmentBytes: 128 * 1024,
  // They are compacted instead: the oldest record may still hold.
  retentionBytes: Number.POSITIVE_INFINITY,
  maxMessageBytes: 0x7fffffff,
} as const;
