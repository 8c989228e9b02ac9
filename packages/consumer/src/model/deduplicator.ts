import type { ConsumerMessage } from './message.ts';
import type { TopicPartition } from './topic-partition.ts';

/** The part of a deduplicator's outcome that the consumer uses. */
export type DedupOutcome =
  | { readonly status: 'processed' }
  /** Already processed, as the message at `source`. */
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

/** A message's current or earlier position in a log. */
export interface LogPosition extends TopicPartition {
  readonly offset: bigint;
  readonly topicId: string | undefined;
}

/** The partition from which messages were read. */
export interface ReadPosition extends TopicPartition {
  /**
   * The topic ID, if the cluster has IDs. It distinguishes a recreated topic, and offsets are
   * scoped to it.
   */
  readonly topicId: string | undefined;
  /**
   * In a retry topic: the header that names the message's original topic, to which its key is
   * scoped.
   */
  readonly originalTopic: { readonly header: string } | undefined;
  /**
   * In a retry topic: the message's original position, from the headers that every release writes.
   */
  originalPosition?(message: ConsumerMessage): LogPosition | null;
  /** If the deduplicator stores offsets: a reader ID to store with them. */
  readonly reader: string | undefined;
  /**
   * If the deduplicator stores offsets: the offset that it is known to have stored. See
   * `checksOffsets`.
   */
  readonly expectedOffset?: bigint | undefined;
  /** For a deduplicator that declares `shareTransaction`: the message that is likely to be submitted next, not yet decoded. It must not be changed. */
  readonly next?: ConsumerMessage | undefined;
  /** For the same: each handler call gets its own copy of the message. */
  readonly isCopied?: true | undefined;
  /** Set by the client for a handler that can make external calls: an object that changes with each assignment of the partition. */
  readonly assignment?: object | undefined;
  /** For a deduplicator that declares `createCheckpoint`: the partition's. */
  readonly checkpoint?: DedupCheckpoint | undefined;
  /** Instead, with `concurrency`: the transaction must store no offset. */
  readonly concurrent?: ConcurrentDedupCheckpoint | undefined;
}

/** Remembers the keys that a partition's concurrent transactions have committed or found. */
export interface ConcurrentDedupCheckpoint {
  /** Stores `offset` if the database has all of them, and `mayReplace` accepts its row. `lostFrom` is the first offset whose key is lost. */
  store(
    offset:
      | (EffectOffset & { readonly processedFrom: bigint | null; readonly expectedOffset?: bigint | undefined })
      | null,
    mayReplace: (stored: EffectOffset | null) => boolean,
  ): Promise<{ readonly isStored: boolean; readonly lostFrom: bigint | null }>;
  /** The partition is read again from `offset`. */
  restart(offset: bigint): void;
  /**
   * With `holdKeys`: from now on, checkpoints count the partition's transactions in the database, and forget their keys. Resolves to whether the
   * database has the count `previous`. Rejects unless `mayReplace` accepts the stored offset.
   */
  startCounting?(
    partition: Pick<EffectOffset, 'topic' | 'partition' | 'topicId'>,
    previous: CommitCount | null,
    mayReplace: (stored: EffectOffset | null) => boolean,
  ): Promise<boolean>;
  /** After `startCounting`: the count of all transactions so far, which the next `store` writes. */
  readonly commitCount?: CommitCount | null;
}

/** How many of a partition's transactions a deduplicator's database has. Counts of different series cannot be compared. */
export interface CommitCount {
  readonly series: number;
  readonly count: number;
}

/** Holds the offset that a partition's transactions have reached and not stored. */
export interface DedupCheckpoint {
  /** Called before each commit to Kafka and each comparison with `offsets`. Stores the offset, unless the database has lost one of those transactions. */
  store(): Promise<void>;
  /** A message was skipped or moved: the next transaction must store its own offset. */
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

/** The checks return an error while another group uses the deduplicator's namespace, and otherwise `null`. */
export interface DedupGroupWatch {
  /** Called every five seconds, with the topics that the consumer reads, except retry topics. */
  check(topics: readonly string[]): Promise<Error | null>;
  /** Called after each duplicate, so it must not use the store. */
  checkProcess(): Error | null;
  close(): void;
}

/** Why handlers should not share transactions: one used the `pool`, changed its `settings` or `blocked`, or there was a `deadlock`. */
export type SharingHazard = 'pool' | 'settings' | 'blocked' | 'deadlock' | 'call';

/** A transaction that holds the keys of several messages. */
export interface SharedDedupTransaction<Claim> {
  /** How many leading messages can run: those before the first conflict or unreadable key. */
  readonly count: number;
  /** Once it is set, no further message should run. Final when the transaction has ended. */
  readonly hazard?: SharingHazard | null;
  /** Runs the next message, unless it is a duplicate. Resolves when the handler has ended or has blocked, also if it failed. */
  run(handler: (message: ConsumerMessage, claim: Claim) => unknown): Promise<SharedDedupCall>;
}

/** A message that has run in a {@link SharedDedupTransaction}. */
export interface SharedDedupCall {
  /** The transaction will roll back. */
  readonly hasFailed: boolean;
  /**
   * Called once, after the transaction has ended. If that did not commit, the message is processed in its own, as by `process`; with
   * `null` it fails instead.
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
  /**
   * `handler` gets the messages that were not processed before. Returns one outcome per message, in
   * order.
   */
  processBatch(
    messages: readonly ConsumerMessage[],
    handler: (messages: readonly ConsumerMessage[], claim: BatchClaim) => void,
    options: { readonly at: ReadPosition },
  ): Promise<readonly DedupOutcome[]>;
  /**
   * For `messagesPerTransaction`. Claims the keys, calls `work` at most once, and then commits every message that ran or none. Returns one
   * outcome per message that ran.
   */
  shareTransaction?(
    messages: readonly ConsumerMessage[],
    at: ReadPosition,
    work: (transaction: SharedDedupTransaction<Claim>) => Promise<void>,
  ): Promise<readonly DedupOutcome[]>;
  /** Whether it stores each partition's next offset in the transaction of the effects. Then it must have `offsets`. */
  readonly commitsOffsets?: boolean | undefined;
  /**
   * Whether messages fail, with the reason `store` and an error of the code `STORE_BEHIND`, when the stored offset is below both
   * `at.expectedOffset` and their own. Otherwise the consumer calls `offsets` before each transaction. Default: false.
   */
  readonly checksOffsets?: boolean | undefined;
  /**
   * The namespace of its keys and offsets. Offsets that are missing after a rename do not count as
   * lost.
   */
  readonly namespace?: string | undefined;
  offsets?(topics: readonly string[]): Promise<readonly EffectOffset[]>;
  /** Called once for each assigned partition. The checkpoint must not replace an offset for which `isSuperseded` is true. */
  createCheckpoint?(isSuperseded: (stored: EffectOffset) => boolean): DedupCheckpoint;
  /** Called instead with `concurrency`, which needs it if offsets are stored. */
  createConcurrentCheckpoint?(): ConcurrentDedupCheckpoint;
  /** Starts to watch for other groups that use its namespace; `null` if that is allowed. */
  watchGroup?(groupId: string, topics: readonly string[]): DedupGroupWatch | null;
}
