import type { TopicPartition } from './topic-partition.ts';

/** A copy of a group's offset commit for one partition. */
export interface StoredPosition extends TopicPartition {
  readonly topicId: string;
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly metadata: string;
}

/** Keeps copies of a group's commits in a deduplicator's store, without expiry. They count only where Kafka has no offset. */
export interface DedupPositions {
  /** Returns the positions of those partitions that have one. */
  read(groupId: string, partitions: readonly TopicPartition[]): Promise<readonly StoredPosition[]>;
  write(groupId: string, positions: readonly StoredPosition[]): Promise<void>;
}
