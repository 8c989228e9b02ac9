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

/** A consumer group, with the namespace of its idempotency keys. */
export interface PositionOwner {
  readonly namespace: string;
  readonly groupId: string;
}

/**
 * Keeps copies of the groups' offset commits, without expiry. Kafka deletes the offsets of a stopped group at about the time when its
 * idempotency keys expire, so the group would otherwise handle its topics again.
 */
export interface PositionStore {
  /** Returns the positions of those partitions that have one. */
  read(
    owner: PositionOwner,
    partitions: readonly Pick<GroupPosition, 'topic' | 'partition'>[],
  ): Promise<readonly GroupPosition[]>;
  /** Replaces the positions, also with lower ones. */
  write(owner: PositionOwner, positions: readonly GroupPosition[]): Promise<void>;
}
