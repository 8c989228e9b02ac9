import type { ConsumerMessage } from './message.ts';
import type { TopicPartition } from './topic-partition.ts';

/** The result of passing one message to a deduplicator, reduced to the fields that the consumer uses. */
export type DedupOutcome =
  | { readonly status: 'processed' }
  /** The event was already processed, as the message at `first.source`. */
  | {
      readonly status: 'duplicate';
      readonly first: {
        readonly source: {
          readonly topic: string | null;
          readonly partition: number | null;
          readonly offset: bigint | null;
        };
      };
    }
  | { readonly status: 'conflict' | 'in-progress'; readonly error: unknown }
  | {
      readonly status: 'failed';
      readonly reason: 'handler' | 'message' | 'config' | 'store' | 'lease-lost';
      readonly error: unknown;
    };

/** The position of a record in a topic: where a message is, or where it was before it was moved. */
export interface LogPosition extends TopicPartition {
  readonly offset: bigint;
  readonly topicId: string | undefined;
}

/** The partition from which messages were read, and what else the consumer tells a deduplicator about them. */
export interface ReadPosition extends TopicPartition {
  /** The topic ID, if the cluster has IDs. It distinguishes a recreated topic from the old one, and stored offsets are scoped to it. */
  readonly topicId: string | undefined;
  /** Set in a retry topic: the header that names a message's original topic, to which its deduplication key is scoped. */
  readonly originalTopic: { readonly header: string } | undefined;
  /** Set in a retry topic: returns a message's original position, from the headers that every release writes. */
  originalPosition?(message: ConsumerMessage): LogPosition | null;
  /** If the deduplicator stores offsets: an ID of this consumer's pass through the partition, to be stored with each offset. */
  readonly reader: string | undefined;
  /**
   * If the deduplicator stores offsets: the offset that it is known to have stored. A lower one means that its database has lost
   * transactions; see `checksOffsets`.
   */
  readonly expectedOffset?: bigint | undefined;
  /**
   * The message that is likely to be submitted next, not yet decoded. It must not be modified. Only a deduplicator that declares
   * `shareTransaction` gets this field.
   */
  readonly next?: ConsumerMessage | undefined;
  /** Says that each handler call gets its own copy of the message. Only a deduplicator that declares `shareTransaction` gets this field. */
  readonly isCopied?: true | undefined;
  /**
   * An object that changes with each assignment of the partition. It is set only for a handler of the sendonce client that can make
   * external calls.
   */
  readonly assignment?: object | undefined;
  /** The partition's checkpoint, if the deduplicator declares `createCheckpoint`. */
  readonly checkpoint?: DedupCheckpoint | undefined;
  /** The partition's checkpoint with `concurrency`, set instead of `checkpoint`. The message's transaction must then store no offset. */
  readonly concurrent?: ConcurrentDedupCheckpoint | undefined;
}

/**
 * Stores the offset of a partition whose messages are handled concurrently. It remembers the keys that their transactions have committed or
 * found as duplicates, to check that the database still has them.
 */
export interface ConcurrentDedupCheckpoint {
  /**
   * Stores `offset` if the database has all remembered keys and `mayReplace` accepts the offset that is stored now. In the result,
   * `lostFrom` is the first offset whose key the database has lost, or `null`.
   */
  store(
    offset:
      | (EffectOffset & { readonly processedFrom: bigint | null; readonly expectedOffset?: bigint | undefined })
      | null,
    mayReplace: (stored: EffectOffset | null) => boolean,
  ): Promise<{ readonly isStored: boolean; readonly lostFrom: bigint | null }>;
  /** Tells the checkpoint that the partition is read again from `offset`. */
  restart(offset: bigint): void;
  /**
   * Called with `holdKeys`. From then on, checkpoints store a count of the partition's transactions in the database, and forget their keys.
   * Resolves with whether the database has reached `previous`, the previous owner's count. Rejects unless `mayReplace` accepts the stored
   * offset.
   */
  startCounting?(
    partition: Pick<EffectOffset, 'topic' | 'partition' | 'topicId'>,
    previous: CommitCount | null,
    mayReplace: (stored: EffectOffset | null) => boolean,
  ): Promise<boolean>;
  /** The count of all transactions so far, which the next `store` writes. It is set after `startCounting`. */
  readonly commitCount?: CommitCount | null;
}

/** How many of a partition's transactions a deduplicator's database contains. Counts with different `series` cannot be compared. */
export interface CommitCount {
  readonly series: number;
  readonly count: number;
}

/** Remembers the offset that a partition's transactions have reached but not stored themselves, so that it can be stored once for many. */
export interface DedupCheckpoint {
  /**
   * Stores the offset, unless the database has lost one of the transactions that reached it. The consumer calls this before each commit to
   * Kafka, and before it compares its position with the deduplicator's `offsets`.
   */
  store(): Promise<void>;
  /** Tells the checkpoint that a message was skipped or moved to another topic. The next transaction must then store its own offset. */
  interrupt(): void;
}

/** @deprecated Use {@link ReadPosition}. */
export type ReadPlace = ReadPosition;

/** A partition's next offset, as stored in the same database transaction as its effects. */
export interface EffectOffset extends TopicPartition {
  readonly topicId: string | null;
  readonly nextOffset: bigint;
  readonly reader: string | null;
}

/**
 * Detects that another consumer group uses the deduplicator's namespace. Both checks return an error while one does, and otherwise `null`.
 */
export interface DedupGroupWatch {
  /** The periodic check. It is called every five seconds with the topics that the consumer reads, except retry topics. */
  check(topics: readonly string[]): Promise<Error | null>;
  /** The quick check. It is called after each duplicate, so it must not query the store. */
  checkProcess(): Error | null;
  close(): void;
}

/**
 * Why handlers should not share transactions: a handler used the `pool`, changed `settings`, made an external `call` or was `blocked`, or
 * the transaction ended in a `deadlock`.
 */
export type SharingHazard = 'pool' | 'settings' | 'blocked' | 'deadlock' | 'call';

/** A database transaction that has claimed the keys of several messages. */
export interface SharedDedupTransaction<Claim> {
  /** How many of the leading messages can run: all before the first one whose key conflicts or cannot be read. */
  readonly count: number;
  /**
   * Why handlers should not share this transaction. Once it is set, no further message should run. It is final when the transaction has
   * ended.
   */
  readonly hazard?: SharingHazard | null;
  /** Runs `handler` for the next message, unless that is a duplicate. Resolves when the handler has returned, failed or blocked. */
  run(handler: (message: ConsumerMessage, claim: Claim) => unknown): Promise<SharedDedupCall>;
}

/** A message that has run in a {@link SharedDedupTransaction}. */
export interface SharedDedupCall {
  /** Whether the handler's run has failed, so that the transaction will roll back. */
  readonly hasFailed: boolean;
  /**
   * Returns the message's outcome. Call it once, after the shared transaction has ended. If that did not commit, the message is processed
   * in a transaction of its own, as by `process`, or fails if `at` is `null`.
   */
  finish(at: ReadPosition | null): Promise<DedupOutcome>;
}

/**
 * Processes each business event once. Create one with `createDeduplicator` from
 * `@sendonce/consumer-dedup`. `Claim` is passed to a single-message handler and `BatchClaim` to a
 * batch handler: with Postgres, the client of the transaction that holds the keys; with Redis, the
 * fencing tokens.
 */
export interface MessageDeduplicator<Claim, BatchClaim> {
  process(
    message: ConsumerMessage,
    handler: (message: ConsumerMessage, claim: Claim) => unknown,
    at: ReadPosition,
  ): Promise<DedupOutcome>;
  /** Processes a batch. `handler` gets only the messages that were not processed before. Returns one outcome per message, in order. */
  processBatch(
    messages: readonly ConsumerMessage[],
    handler: (messages: readonly ConsumerMessage[], claim: BatchClaim) => void,
    options: { readonly at: ReadPosition },
  ): Promise<readonly DedupOutcome[]>;
  /**
   * Runs several messages in one transaction, for `messagesPerTransaction`. Claims their keys, calls `work` at most once, and then commits
   * every message that ran, or none. Returns one outcome per message that ran.
   */
  shareTransaction?(
    messages: readonly ConsumerMessage[],
    at: ReadPosition,
    work: (transaction: SharedDedupTransaction<Claim>) => Promise<void>,
  ): Promise<readonly DedupOutcome[]>;
  /** Whether the deduplicator stores each partition's next offset in the transaction of the effects. If so, it must implement `offsets`. */
  readonly commitsOffsets?: boolean | undefined;
  /**
   * Whether the deduplicator itself detects lost transactions: it fails a message, with the reason `store` and the error code
   * `STORE_BEHIND`, if the stored offset is below both `at.expectedOffset` and the message's offset. Otherwise the consumer calls `offsets`
   * before each transaction. Default: false.
   */
  readonly checksOffsets?: boolean | undefined;
  /**
   * The namespace of the deduplicator's keys and offsets. Offsets that are missing after the namespace was renamed do not count as lost.
   */
  readonly namespace?: string | undefined;
  /** Returns the stored offsets of these topics' partitions. */
  offsets?(topics: readonly string[]): Promise<readonly EffectOffset[]>;
  /** Creates the checkpoint of one assigned partition. The checkpoint must not replace a stored offset for which `isSuperseded` is true. */
  createCheckpoint?(isSuperseded: (stored: EffectOffset) => boolean): DedupCheckpoint;
  /**
   * Called instead of `createCheckpoint` with `concurrency`. A deduplicator that stores offsets needs this method to support that option.
   */
  createConcurrentCheckpoint?(): ConcurrentDedupCheckpoint;
  /** Starts to watch for other groups that use the deduplicator's namespace. Returns `null` if groups are allowed to share it. */
  watchGroup?(groupId: string, topics: readonly string[]): DedupGroupWatch | null;
}
