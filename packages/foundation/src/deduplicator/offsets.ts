/** The offset from which a partition resumes. */
export interface StoredOffset {
  readonly topic: string;
  /** The topic's ID, or `null` if the consumer that stored the offset did not know the ID. */
  readonly topicId: string | null;
  readonly partition: number;
  readonly nextOffset: bigint;
  /** Identifies the consumer that stored the offset, by the `reader` that it passed with its messages. `null` if it passed none. */
  readonly reader: string | null;
}

/** An offset to be stored. */
export interface NextOffset extends StoredOffset {
  /**
   * The first offset that this transaction processes and that is not a duplicate; `null` if there
   * is none.
   */
  readonly processedFrom: bigint | null;
  /**
   * The offset that earlier transactions are known to have stored. If set, it is above 0 and below `nextOffset`. A store that has a lower
   * offset has lost transactions. See `TransactionStore.checksOffsets`.
   */
  readonly expectedOffset?: bigint | undefined;
}

/**
 * Remembers the offset that a partition's transactions have reached, so that it can be stored now and then instead of in each transaction.
 * The transactions must run one at a time.
 */
export interface OffsetCheckpoint {
  /**
   * Stores the remembered offset, unless a failover has lost one of the partition's transactions. In that case the older stored offset
   * remains, so the loss shows in the deduplicator's `offsets` and in the next `expectedOffset` check. Call this before committing offsets
   * to Kafka, and before comparing a position with `offsets`. Calls in the same tick share one transaction.
   */
  store(): Promise<void>;
  /**
   * Makes the partition's next transaction store its offset instead of leaving that to the checkpoint. Call this after skipping a message.
   * The stored offset then soon passes that message, so that it is not read again after a crash.
   */
  interrupt(): void;
}

/**
 * Stores the offset of a partition whose messages are processed concurrently, so that their transactions need not. It remembers the keys
 * that they commit, and checks that the database still has those keys before it stores an offset.
 */
export interface ConcurrentCheckpoint {
  /**
   * Stores `offset` if the database still has all remembered keys and `mayReplace` accepts the offset that is stored now. Every message
   * before `offset` must already have its outcome. Calls in the same tick share one transaction.
   */
  store(offset: NextOffset | null, mayReplace: (stored: StoredOffset | null) => boolean): Promise<CheckpointResult>;
  /** Forgets the remembered keys of the messages from `offset` on. Call this when the consumer rewinds the partition to that offset. */
  restart(offset: bigint): void;
  /**
   * Makes each later call of `store` also write a count of the partition's committed transactions. A lower count in the database then
   * reveals a loss, so the keys of those transactions need no longer be remembered. A consumer with `holdKeys` needs this: its offset stays
   * at a message that waits for a retry, so the keys of later messages would pile up.
   *
   * Resolves to whether the database has reached the count `previous`. Rejects unless `mayReplace` accepts the stored offset.
   */
  startCounting(
    partition: Pick<StoredOffset, 'topic' | 'partition' | 'topicId'>,
    previous: CommitCount | null,
    mayReplace: (stored: StoredOffset | null) => boolean,
  ): Promise<boolean>;
  /** The count of the partition's transactions so far, which the next `store` writes. Available after `startCounting`. */
  readonly commitCount: CommitCount | null;
}

/**
 * A count of a partition's committed transactions. `series` identifies one uninterrupted period of counting, and changes after the database
 * has lost transactions. Counts with different `series` cannot be compared.
 */
export interface CommitCount {
  readonly series: number;
  readonly count: number;
}

/** The result of {@link ConcurrentCheckpoint.store}. */
export interface CheckpointResult {
  readonly isStored: boolean;
  /** The offset of the first message whose key the database has lost, or `null` if it has lost nothing. */
  readonly lostFrom: bigint | null;
}

/** A copy of a consumer group's offset commit for one partition. */
export interface GroupPosition {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /** The offset of the next event to handle. */
  readonly offset: number;
  /** The leader epoch of the record before `offset`, or -1 if it is unknown. */
  readonly leaderEpoch: number;
  /** The commit's metadata. */
  readonly metadata: string;
}

/** Keeps copies of the offset commits of a namespace's groups, without expiry. They count only where Kafka has no offset. */
export interface NamespacePositions {
  /** Returns the positions of those partitions that have one. */
  read(
    groupId: string,
    partitions: readonly Pick<GroupPosition, 'topic' | 'partition'>[],
  ): Promise<readonly GroupPosition[]>;
  write(groupId: string, positions: readonly GroupPosition[]): Promise<void>;
}
