import type { GroupPosition } from '@sendonce/foundation';

export type { GroupPosition };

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
