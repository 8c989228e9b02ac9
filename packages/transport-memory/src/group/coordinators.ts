import type { TimerHandle } from '@sendonce/producer-core/transport';
import type { RecordEvent } from '../config/events.ts';
import {
  internalTopicOptions,
  offsetsPartitionOf,
  offsetsPartitions,
  offsetsTopic,
} from '../config/internal-topics.ts';
import type { ClusterSettings } from '../config/options.ts';
import type { PartitionName } from '../config/partition-name.ts';
import { scheduleQuietly } from '../config/quiet-timer.ts';
import type { Controller } from '../replication/controller.ts';
import type { Partition } from '../replication/partition.ts';
import { GroupCoordinator, type GroupCoordinatorProcess } from './coordinator.ts';
import type { TopicDirectory } from './dealing.ts';
import { GroupPartition } from './group-partition.ts';
import type { GroupShard, GroupShardSurroundings } from './group-shard.ts';

/** A member of a group in this process. */
export interface Resident {
  readonly memberId: string;
  /** The group may be another than before, or another broker coordinates it. */
  look(): void;
}

/** Kafka's `group.consumer.session.timeout.ms` and `offsets.retention.minutes`. */
const sessionTimeoutMs = 45_000;
const offsetsRetentionMs = 7 * 24 * 60 * 60 * 1000;

/** The group coordinators of a cluster, one on each broker, and the members in this process that they have. */
export class GroupCoordinators {
  readonly #controller: Controller;
  readonly #settings: ClusterSettings;
  readonly #surroundings: GroupShardSurroundings;
  readonly #coordinators = new Map<number, { process: GroupCoordinatorProcess; coordinator: GroupCoordinator }>();
  readonly #residents = new Map<string, Map<string, Resident>>();
  readonly #named = new Map<string, number>();
  readonly #changed = new Set<string>();
  readonly #timers = new Map<string, TimerHandle>();
  #isTelling = false;

  constructor(controller: Controller, settings: ClusterSettings, record: RecordEvent) {
    this.#controller = controller;
    this.#settings = settings;
    const topics: TopicDirectory = {
      get names() {
        return controller.topicNames;
      },
      get version() {
        return controller.topicsMade;
      },
      idOf: (name) => controller.topicId(name),
      nameOf: (topicId) => controller.topicNameOf(topicId),
      partitionCount: (name) => controller.partitionsOf(name).length,
    };
    this.#surroundings = {
      runtime: settings.runtime,
      topics,
      record,
      sessionTimeoutMs: sessionTimeoutMs,
      offsetsRetentionMs: offsetsRetentionMs,
      nextMemberId: (groupId, name) => this.nextMemberId(groupId, name),
      isResident: (groupId, memberId) => this.#residents.get(groupId)?.has(memberId) === true,
      groupChanged: (groupId) => this.#tell(groupId),
    };
  }

  /** The part of a broker that coordinates. */
  join(process: GroupCoordinatorProcess): GroupCoordinator {
    const coordinator = new GroupCoordinator(process, this.#surroundings);
    this.#coordinators.set(process.brokerId, { process, coordinator });
    return coordinator;
  }

  /** Where a group is kept. The topic is made when the first one is asked for. */
  partitionOf(groupId: string): Partition {
    if (this.#controller.partitionsOf(offsetsTopic).length === 0) {
      this.#controller.createTopic(offsetsTopic, {
        partitions: offsetsPartitions,
        ...internalTopicOptions,
      });
      for (const partition of this.#controller.partitionsOf(offsetsTopic)) {
        for (const { coordinator } of this.#coordinators.values()) coordinator.follow(partition);
        this.#followLeader(partition);
      }
    }
    return this.#controller.partition(offsetsTopic, offsetsPartitionOf(groupId))!;
  }

  /** Broker id; -1 while nobody leads the group's partition. */
  brokerOf(groupId: string): number {
    return this.partitionOf(groupId).leadership.leader;
  }

  /** Null while no running broker coordinates the group. */
  shardOf(groupId: string): GroupShard | null {
    const partition = this.partitionOf(groupId);
    const found = this.#coordinators.get(partition.leadership.leader);
    return found?.process.isRunning ? found.coordinator.shardOf(partition) : null;
  }

  topicChanged(topic: string): void {
    for (const { coordinator } of this.#coordinators.values()) coordinator.topicChanged(topic);
    for (const groupId of this.#residents.keys()) this.#tell(groupId);
  }

  topicNameOf(topicId: string): string | undefined {
    return this.#controller.topicNameOf(topicId);
  }

  /** What the log says when nobody coordinates the group now. */
  committed(groupId: string, name: PartitionName): number | null {
    if (this.#controller.partitionsOf(offsetsTopic).length === 0) return null;
    const shard = this.shardOf(groupId);
    if (shard !== null) return shard.committed(groupId, name)?.offset ?? null;
    const partition = this.partitionOf(groupId);
    const { offsets } = new GroupPartition(partition, partition.shown, this.#settings.runtime);
    return offsets.find(groupId, name)?.offset ?? null;
  }

  /** Counted for the whole cluster, where Kafka draws a UUID: a new coordinator can't know which ids the last one gave away. */
  nextMemberId(groupId: string, name = groupId): string {
    const count = (this.#named.get(groupId) ?? 0) + 1;
    this.#named.set(groupId, count);
    return `${name}-${count}`;
  }

  // ---- members in this process

  enter(groupId: string, resident: Resident): void {
    const residents = this.#residents.get(groupId) ?? new Map();
    this.#residents.set(groupId, residents.set(resident.memberId, resident));
    this.#tell(groupId);
  }

  leave(groupId: string, { memberId }: Resident): void {
    const residents = this.#residents.get(groupId);
    residents?.delete(memberId);
    if (residents?.size === 0) this.#residents.delete(groupId);
  }

  /** One after the other, until nobody changes the group any more. */
  #tell(groupId: string): void {
    this.#changed.add(groupId);
    if (this.#isTelling) return;
    this.#isTelling = true;
    for (const changed of this.#changed) {
      this.#changed.delete(changed);
      for (const resident of [...(this.#residents.get(changed)?.values() ?? [])]) resident.look();
      this.#watchForTheDead(changed);
    }
    this.#isTelling = false;
  }

  /** Whoever waits for a coordinator hears when there is another. */
  #followLeader(partition: Partition): void {
    let toldOf = this.#leaderOf(partition);
    partition.watch(() => {
      const leader = this.#leaderOf(partition);
      if (leader === toldOf) return;
      toldOf = leader;
      for (const groupId of this.#residents.keys())
        if (offsetsPartitionOf(groupId) === partition.index) this.#tell(groupId);
    });
  }

  /** Another number for each term of a leader; -1 while none is running. */
  #leaderOf({ leader, leadership }: Partition): number {
    return leader === undefined ? -1 : leadership.leaderEpoch;
  }

  /** Members in this process ask for nothing: somebody has to see for them that another member died. */
  #watchForTheDead(groupId: string): void {
    const { runtime } = this.#settings;
    const timer = this.#timers.get(groupId);
    if (timer !== undefined) runtime.cancel(timer);
    this.#timers.delete(groupId);
    if (!this.#residents.has(groupId)) return;
    const group = this.shardOf(groupId)?.find(groupId);
    const endsMs = group?.kind === 'consumer' ? group.nextDeadlineMs : Number.POSITIVE_INFINITY;
    if (endsMs === Number.POSITIVE_INFINITY) return;
    const look = (): void => {
      this.#timers.delete(groupId);
      this.#tell(groupId);
    };
    this.#timers.set(groupId, scheduleQuietly(runtime, Math.max(0, endsMs - runtime.monotonicMs()), look));
  }
}
