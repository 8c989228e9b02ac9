import type { ConsumerHealth, TopicPartition } from '@sendonce/consumer';
import type { PartitionLedger } from './partition-ledger.ts';

/** What faults and checks see of a member that has started. */
export interface RunningMember {
  readonly name: string;
  readonly deployment: { readonly topics: readonly string[] };
  /** The partitions that its events say it has, and since when. */
  readonly assignedAtMs: ReadonlyMap<PartitionLedger, number>;
  /** One entry per running handler. */
  readonly running: readonly PartitionLedger[];
  readonly paused: ReadonlySet<PartitionLedger>;
  /** When it started or last thawed; in the future while it is frozen. */
  readonly awakeSinceMs: number;
  /** When a reported error last ended, by its source. */
  readonly recoveredAtMs: ReadonlyMap<string, number>;
  /** Partitions of which a handler has got a message since they were assigned. */
  readonly started: ReadonlySet<PartitionLedger>;
  freeze(durationMs: number): void;
  health(): ConsumerHealth;
  /** False once its revocation has begun. */
  isAssigned(partition: PartitionLedger): boolean;
  isFailing(partition: PartitionLedger): boolean;
  /** Pauses the partition if it has it. Returns the function that resumes it. */
  pause(at: TopicPartition): () => void;
}
