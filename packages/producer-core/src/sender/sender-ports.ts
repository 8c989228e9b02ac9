import type { CompressionCodec } from '@sendonce/kafka-protocol/record-batch';
import type { ProducerIdentity, ProduceTransaction } from '@sendonce/kafka-protocol/transport';
import type { MetadataRefresher } from '../metadata/metadata-refresher.ts';
import type { DeferredCallbacks } from '../observe/deferred-callbacks.ts';
import type { Observer } from '../observe/observer.ts';
import type { Outages } from '../observe/outages.ts';
import type { ResolvedOptions } from '../options.ts';
import type { ProduceAttempt } from '../partition/batch.ts';
import type { BufferPool } from '../partition/buffer-pool.ts';
import type { FlushTracker } from '../partition/flush-tracker.ts';
import type { Partition } from '../partition/partition.ts';
import type { SenderStats } from '../status/sender-stats.ts';
import type { DeadlineQueue } from '../time/deadline-queue.ts';

/** Where the producer's id and epochs come from. */
export interface IdentitySource {
  /** What a partition begins with. */
  readonly current: ProducerIdentity;
  /** A producer ID other than `used`. Concurrent callers share one request. */
  after(used: bigint, signal: AbortSignal): Promise<ProducerIdentity>;
  /**
   * Called when partitions with this ID and epoch are dropped. One may be written to again and must not reuse sequence numbers
   * that its broker remembers, so new partitions start with a higher epoch. False if they need a new producer ID instead.
   */
  retire(numbers: ProducerIdentity, fencesByEpoch: boolean): boolean;
  /** The cluster was replaced. Resolves when `current` is what partitions start with in the new one. */
  replace(signal: AbortSignal): Promise<void>;
  /** Makes one request for another producer ID, and leaves `current` as it is. A transactional producer has no other. */
  forRelay?(): Promise<ProducerIdentity>;
}

/** What a transaction decides for the sender. */
export interface TransactionRules {
  // See rule X4 (both versions of the transaction protocol).
  /** Whether the partition's batches may be sent. If it must first be added to the transaction, it is woken afterwards. */
  admits(partition: Partition): boolean;
  /** What its produce requests say. */
  readonly requestFields: ProduceTransaction;
  /** A produce request was sent. Slow responses extend the timeout of later transactions. */
  requestSent(response: Promise<unknown>): void;
  // See rule X3 (one epoch for a whole transaction).
  /** A request may still arrive, and must not affect the next transaction. */
  attemptLost(attempt: ProduceAttempt): void;
  /** The leader has the attempt's batch. */
  attemptStored(attempt: ProduceAttempt): void;
  /** The cluster was replaced, and the new one knows nothing of the open transaction. */
  clusterChanged(): void;
  // See rule X1 (a failed send aborts its transaction).
  /** Marks the transaction abort-only because a record is, or may be, missing. */
  markAbortOnly(error: Error): void;
}

/** What the sender works with, and shares with the accumulator and the topic directory. */
export interface SenderPorts {
  readonly memory: BufferPool;
  readonly flushes: FlushTracker;
  readonly observer: Observer;
  readonly stats: SenderStats;
  readonly deferred: DeferredCallbacks;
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
  // See rule C11 (one action for each error code).
  /** The producer stops permanently: a newer one has fenced it, or a state was impossible. */
  fatal(error: Error): void;
}
