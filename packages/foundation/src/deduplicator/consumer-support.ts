// The types of this folder are the contract between the consumer and the deduplicator. They are here because neither package depends on
// the other.
import type { GroupWatch, StoreOwners } from './groups.ts';
import type { ReadPosition } from './messages.ts';
import type { ConcurrentCheckpoint, NamespacePositions, OffsetCheckpoint, StoredOffset } from './offsets.ts';

/** What a deduplicator offers a consumer library, besides processing messages. Most members depend on its store. */
export interface ConsumerSupport {
  /** The option `namespace`. */
  readonly namespace?: string | undefined;
  /** The option `retentionMs`. */
  readonly retentionMs?: number | undefined;
  /**
   * Creates the checkpoint of one assigned partition, to pass as `at.checkpoint`. Transactions can then skip
   * storing their offsets, and the checkpoint's `store()` writes the latest one. It does not replace a stored offset for which
   * `isSuperseded` is true, such as a later owner's. Present only on Postgres, with `commitOffsets` and a retention of an hour or more.
   */
  createCheckpoint?(isSuperseded: (stored: StoredOffset) => boolean): OffsetCheckpoint;
  /**
   * Creates the checkpoint of a partition whose messages run concurrently, to pass as `at.concurrent` instead of
   * `at.checkpoint`. Present with `commitOffsets` on Postgres.
   */
  createConcurrentCheckpoint?(): ConcurrentCheckpoint;
  /**
   * Starts to watch for other groups that use this namespace. `@sendonce/consumer` and the KafkaJS adapters call
   * it. Returns `null` if `allowSharedNamespace` is on.
   */
  watchGroup?(groupId: string, mayTakeOver?: boolean): GroupWatch | null;
  /** Tells whether a group and the store belong together. Present with Redis, and on Postgres with `commitOffsets`. */
  readonly owners?: StoreOwners | undefined;
  /**
   * Releases the key that a lease store has claimed for `at.next` of this partition. Await it when the partition is
   * given up, so that the release reaches the store before the application closes its connection. It also resends the partition's marks
   * that have failed, without waiting for them. Never rejects.
   */
  releaseNext?(partition: Pick<ReadPosition, 'topic' | 'partition'>): Promise<void>;
  /** With Redis: keeps copies of a group's offset commits, for when Kafka has deleted them. */
  readonly positions?: NamespacePositions | undefined;
}
