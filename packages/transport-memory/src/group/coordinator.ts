import type { Partition } from '../replication/partition.ts';
import { GroupPartition } from './group-partition.ts';
import type { ListedGroup } from './group-requests.ts';
import { GroupShard, type GroupShardSurroundings } from './group-shard.ts';

/** The broker that a coordinator is a part of. */
export interface GroupCoordinatorProcess {
  readonly brokerId: number;
  readonly isRunning: boolean;
}

/**
 * Coordinates the groups of those partitions of `__consumer_offsets` that its broker leads. What it decides is in that log, so that the next leader goes
 * on where it was.
 */
export class GroupCoordinator {
  readonly #process: GroupCoordinatorProcess;
  readonly #surroundings: GroupShardSurroundings;
  readonly #shards = new Map<number, GroupShard>();

  constructor(process: GroupCoordinatorProcess, surroundings: GroupShardSurroundings) {
    this.#process = process;
    this.#surroundings = surroundings;
  }

  /** Takes over the partition's groups whenever its broker becomes the leader. */
  follow(partition: Partition): void {
    const look = (): void => {
      if (this.#process.isRunning) this.shardOf(partition);
    };
    partition.watch(look);
    look();
  }

  /** The process died: what it knew is in the log. */
  die(): void {
    this.#shards.clear();
  }

  topicChanged(topic: string): void {
    for (const shard of this.#shards.values()) shard.topicChanged(topic);
  }

  list(): ListedGroup[] {
    return [...this.#shards.values()].filter((shard) => shard.log.isCurrent).flatMap((shard) => shard.list());
  }

  /** Null when another broker leads the partition. */
  shardOf(partition: Partition): GroupShard | null {
    const known = this.#shards.get(partition.index);
    if (known?.log.isCurrent) {
      known.log.readOn();
      return known;
    }
    this.#shards.delete(partition.index);
    known?.end();
    const member = partition.member(this.#process.brokerId);
    if (!member?.believesItLeads) return null;
    const shard = new GroupShard(new GroupPartition(partition, member, this.#surroundings.runtime), this.#surroundings);
    this.#shards.set(partition.index, shard);
    return shard;
  }
}
