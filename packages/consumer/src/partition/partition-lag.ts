import type { TopicPartition } from '../model/topic-partition.ts';

/** The group's committed offset for a partition, whichever member owns it. */
export interface CommittedOffset extends TopicPartition {
  /** The offset of the next message to handle; `null` if the group has committed none. */
  readonly committed: bigint | null;
}

/** A committed offset with its consumer lag. */
export interface PartitionLag extends CommittedOffset {
  /** The offset after the last readable message. */
  readonly end: bigint;
  /** Offsets from `committed` to `end`; the whole log if the group has committed none. */
  readonly lag: bigint;
}
