import { maxPartitions } from '@sendonce/producer-core/transport';

/** One partition of a topic. */
export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

/** For people, and unique: `payments-3`. */
export function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`;
}

export interface ByTopic<T> {
  readonly topic: string;
  readonly partitions: readonly T[];
}

/** Requests name each topic once, and its partitions under it. */
export function groupByTopic<T extends TopicPartition>(partitions: Iterable<T>): ByTopic<T>[] {
  return [...Map.groupBy(partitions, ({ topic }) => topic)].map(([topic, members]) => ({ topic, partitions: members }));
}

/**
 * Partitions as a broker or another member tells them, without what can't be: each once, and none that no topic has. To tell of one takes four
 * bytes, and to have one takes hundreds.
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
