/** The offset from which a partition resumes. */
export interface StoredOffset {
  readonly topic: string;
  /** `null` if the writer did not know it. */
  readonly topicId: string | null;
  readonly partition: number;
  readonly nextOffset: bigint;
  /** The reader that stored it; `null` if none was given. */
  readonly reader: string | null;
}

/** An offset to be stored. */
export interface NextOffset extends StoredOffset {
  /**
   * The first offset that this transaction processes and that is not a duplicate; `null` if there
   * is none.
   */
  readonly processedFrom: bigint | null;
  /** What the stored offset is known to have reached: above 0 and below `nextOffset`. See `TransactionStore.checksOffsets`. */
  readonly expectedOffset?: bigint | undefined;
}

/** Remembers the keys of a partition whose messages are processed concurrently, so that no transaction has to store an offset. */
export interface ConcurrentCheckpoint {
  /**
   * Looks for those keys, and stores `offset` if all are there and `mayReplace` accepts the stored one. Every message before `offset` must
   * have its outcome. Calls in one tick share a transaction.
   */
  store(offset: NextOffset | null, mayReplace: (stored: StoredOffset | null) => boolean): Promise<CheckpointResult>;
  /** The partition is read again from `offset`. */
  restart(offset: bigint): void;
  /**
   * For a consumer that holds keys: from now on, checkpoints count the partition's transactions in the database, and forget their keys. Resolves
   * to whether the database has the count `previous`. Rejects unless `mayReplace` accepts the stored offset.
   */
  startCounting?(
    partition: Pick<StoredOffset, 'topic' | 'partition' | 'topicId'>,
    previous: CommitCount | null,
    mayReplace: (stored: StoredOffset | null) => boolean,
  ): Promise<boolean>;
  /** After `startCounting`: the count of all transactions so far, which the next `store` writes. */
  readonly commitCount?: CommitCount | null;
}

/** How many of a partition's transactions a database has. Counts of different series cannot be compared. */
export interface CommitCount {
  readonly series: number;
  readonly count: number;
}

/** What a {@link ConcurrentCheckpoint} has done and found. */
export interface CheckpointResult {
  readonly isStored: boolean;
  /** The first offset whose key the database has lost. */
  readonly lostFrom: bigint | null;
}
