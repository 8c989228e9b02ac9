import type { MetadataRefresher } from '../metadata/metadata-refresher.ts';
import type { Outages } from '../observe/outages.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Partition } from '../partition/partition.ts';
import type { CompressionCodec } from '../record-batch/index.ts';
import type { DeadlineQueue } from '../time/deadline-queue.ts';
import type { ProducerIdentity, ProduceTransaction } from '../transport/transport.ts';
import type { SettlementPorts } from './settlement.ts';

/** Where the producer's id and epochs come from. */
export interface IdentitySource {
  /** What a partition begins with. */
  readonly current: ProducerIdentity;
  /** An id that is not `used`. One question for all who ask. */
  after(used: bigint, signal: AbortSignal): Promise<ProducerIdentity>;
  /**
   * Partitions with these numbers are forgotten. One of them may be written to again, and must not repeat what its broker remembers: so
   * whatever begins from now on begins with a higher epoch. False when there is none.
   */
  retire(numbers: ProducerIdentity): boolean;
}

/** What a transaction decides for the sender. */
export interface TransactionRules {
  /** Whether the partition's batches may leave. Where it has to be added to the transaction before, it is woken when it is (X4). */
  admits(partition: Partition): boolean;
  /** What its produce requests say. */
  readonly requestFields: ProduceTransaction;
  /** Something of it is missing, or may be: it can't be committed (X1). */
  spoil(error: Error): void;
}

/** What the sender works with. */
export interface SenderPorts extends SettlementPorts {
  readonly options: ResolvedOptions;
  readonly deadlines: DeadlineQueue;
  readonly codec: CompressionCodec | null;
  readonly metadata: MetadataRefresher;
  readonly identity: IdentitySource;
  /** `null` in a producer without a transactional id. */
  readonly transaction: TransactionRules | null;
  readonly outages: Outages;
  /** Ends with the producer. */
  readonly lifetime: AbortSignal;
  /** The producer stops for good: another one has taken its place, or a state was impossible (C11). */
  fatal(error: Error): void;
}
