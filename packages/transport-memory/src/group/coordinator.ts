import type { Partition } from '../replication/partition.ts';
import { GroupPartition } from './group-partition.ts';
import type { ListedGroup } from './group-requests.ts';
import { GroupShard, type GroupShardContext } from './group-shard.ts';

/** The broker that hosts a coordinator. */
export interface GroupCoordinatorProcess {
  readonly brokerId: number;
  readonly isRunning: boolean;
}

/**
 * Coordinates the groups whose `__consumer_offsets` partition this broker leads. State is persisted there for failover.
 */
export class GroupCoordinator {
  readonly #process: GroupCoordinatorProcess;
  readonly #context: GroupShardContext;
  readonly #shards = new Map<number, GroupShard>();

  constructor(process: GroupCoordinatorProcess, context: GroupShardContext) {
    this.#process = process;
    this.#context = context;
  }

  /** Loads the partition's groups whenever this broker becomes its leader. */
  follow(partition: Partition): void {
    const recheck = (): void => {
      if (this.#process.isRunning) this.shardOf(partition);
    };
    partition.watch(recheck);
    recheck();
  }

  /** The broker died: only the state in the log survives. */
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
    const shard = new GroupShard(new GroupPartition(partition, member, this.#context.runtime), this.#context);
    this.#shards.set(partition.index, shard);
    return shard;
  }
}
