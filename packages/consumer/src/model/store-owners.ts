/** The identity of the tables in which a deduplicator stores its idempotency keys and offsets. */
export interface StoreHome {
  readonly id: string;
  /** Whether the tables were copied here, as by a dump, so that `id` is that of their original. */
  readonly isCopy: boolean;
}

export interface IdentifiedTopic {
  readonly topic: string;
  readonly topicId: string | null;
}

/** What a deduplicator's store knows about itself, and about the groups that use it. */
export interface StoreOwners {
  /** Only a store in Postgres has an identity. Resolves to `null` if it may not be read. */
  readHome?(): Promise<StoreHome | null>;
  /** Gives a copy of the tables an ID of its own, unless another process has already replaced `id`. */
  renewHome?(id: string): Promise<void>;
  /** Lists the groups of all namespaces that have offsets for one of these topics. It may also list `groupId` for any other topic. */
  readers(groupId: string, topics: readonly IdentifiedTopic[]): Promise<readonly string[]>;
  /** Adds a group to the topics' `readers`, in a store that cannot search its offsets. */
  addReader?(groupId: string, topics: readonly IdentifiedTopic[]): Promise<void>;
  /**
   * Announces that a group is running, with `isFirst` that it has no offsets yet. Resolves to the groups that had none in the last ten
   * minutes, each with the time of its last announcement.
   */
  announceNew(groupId: string, isFirst?: boolean): Promise<ReadonlyMap<string, number>>;
}
