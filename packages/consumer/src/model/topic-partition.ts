import { maxPartitions } from '@sendonce/kafka-protocol/transport';

/** One partition of a topic. */
export interface TopicPartition {
  /** The topic's name. */
  readonly topic: string;
  /** The partition's number. */
  readonly partition: number;
}

/** Returns a partition's unique, readable name, such as `payments-3`. */
export function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`;
}

export interface ByTopic<T> {
  readonly topic: string;
  readonly partitions: readonly T[];
}

/** Groups partitions by topic, as requests list them. */
export function groupByTopic<T extends TopicPartition>(partitions: Iterable<T>): ByTopic<T>[] {
  return [...Map.groupBy(partitions, ({ topic }) => topic)].map(([topic, members]) => ({ topic, partitions: members }));
}

/**
 * Drops duplicate and out-of-range partitions from a list sent by a broker or another member. An entry costs four bytes on the wire but
 * hundreds in memory, so an unchecked list could exhaust the memory.
 */
export function sanitizedPartitions(received: readonly ByTopic<number>[]): TopicPartition[] {
  const byTopic = new Map<string, Set<number>>();
  for (const { topic, partitions } of received) {
    const known = byTopic.get(topic) ?? new Set();
    byTopic.set(topic, known);
    for (const partition of partitions) if (partition >= 0 && partition < maxPartitions) known.add(partition);
  }
  return [...byTopic].flatMap(([topic, known]) => Array.from(known, (partition) => ({ topic, partition })));
}

/** Where to start reading a partition: at the oldest record, at the next one to be published, or at the first one at or after a time. */
export type StartPosition = 'earliest' | 'latest' | Date;
