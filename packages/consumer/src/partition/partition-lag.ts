import type { TopicPartition } from '../model/topic-partition.ts';

/** How far the group got in a partition, whoever has it. */
export interface CommittedOffset extends TopicPartition {
  /** Offset of the next message to be handled; `null` when the group committed nothing. */
  readonly committed: bigint | null;
}

/** The same, and how far it still has to go. */
export interface PartitionLag extends CommittedOffset {
  /** Offset after the last message that can be read. */
  readonly end: bigint;
  /** Messages between the two; all that there are when the group committed nothing. */
  readonly lag: bigint;
}
