/** The identity of a store's tables. */
export interface StoreHome {
  /** Twelve hex digits, which a failover, a restore and a dump all keep. */
  readonly id: string;
  /** Whether the tables were copied here, as by a dump, so that `id` is that of their original. */
  readonly isCopy: boolean;
}

export interface IdentifiedTopic {
  readonly topic: string;
  readonly topicId: string | null;
}

/** What a store knows about itself, and about the groups that use it. */
export interface StoreRecords {
  /** Only a store in Postgres has an identity. */
  readHome?(): Promise<StoreHome>;
  /** Gives a copy of the tables an ID of its own, unless another process has already replaced `id`. */
  renewHome?(id: string): Promise<void>;
  /** Lists the groups of all namespaces that have offsets for one of these topics. It may also list `groupId` for any other topic. */
  readers(groupId: string, topics: readonly IdentifiedTopic[]): Promise<readonly string[]>;
  /** Adds a group to the topics' `readers`, in a store that cannot search its offsets. */
  addReader?(groupId: string, topics: readonly IdentifiedTopic[]): Promise<void>;
}

/** Lets a consumer check that its group and the store belong together. */
export interface StoreOwners extends StoreRecords {
  /**
   * Announces that a group is running, with `isFirst` that it has no offsets yet. Resolves to the groups that had none in the last ten
   * minutes, each with the time of its last announcement.
   */
  announceNew(groupId: string, isFirst?: boolean): Promise<ReadonlyMap<string, number>>;
}

/** Guards one consumer against other groups in its namespace. Both checks resolve to an error with the code `SHARED_NAMESPACE`, or `null`. */
export interface GroupWatch {
  /**
   * Registers the group for the topics whose events it handles, and resolves to its refusal if another group has one of them. Only new
   * topics cost a request. If the store fails, it resolves to `null`, and the next call tries again.
   */
  register(topics: readonly string[]): Promise<Error | null>;
  /** Finds another group that is running on one of the topics. Call this every five seconds, without retry topics. It never rejects. */
  check(topics: readonly string[]): Promise<Error | null>;
  /** The store, by which consumers of one process see that they have the same idempotency keys. */
  readonly store: object;
  /** Call this when the consumer stops. */
  close(): void;
}
