import type { TimerHandle } from '@sendonce/foundation';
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
import { isOfTopic } from './committed-offsets.ts';
import { GroupCoordinator, type GroupCoordinatorProcess } from './coordinator.ts';
import type { StoredGroup } from './group-log.ts';
import { GroupPartition } from './group-partition.ts';
import type { GroupShard, GroupShardContext } from './group-shard.ts';
import type { TopicDirectory } from './target-assignment.ts';

/** An in-process group member. */
export interface GroupListener {
  readonly memberId: string;
  /** Called when the group or its coordinator may have changed. */
  reconcile(): void;
}

/** Kafka's `group.consumer.session.timeout.ms`. */
const sessionTimeoutMs = 45_000;

/** A cluster's group coordinators, one per broker, and their in-process members. */
export class GroupCoordinators {
  /** Whether a member is known to be alive without heartbeats, so that its session does not expire. */
  isConnected: (groupId: string, memberId: string) => boolean = () => false;
  readonly #controller: Controller;
  readonly #settings: ClusterSettings;
  readonly #context: GroupShardContext;
  readonly #coordinators = new Map<number, { process: GroupCoordinatorProcess; coordinator: GroupCoordinator }>();
  readonly #inProcessMembers = new Map<string, Map<string, GroupListener>>();
  readonly #named = new Map<string, number>();
  readonly #changed = new Set<string>();
  readonly #timers = new Map<string, TimerHandle>();
  #isNotifying = false;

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
    this.#context = {
      runtime: settings.runtime,
      topics,
      record,
      sessionTimeoutMs: sessionTimeoutMs,
      classicSessionTimeouts: { minMs: settings.groupMinSessionTimeoutMs, maxMs: settings.groupMaxSessionTimeoutMs },
      offsetsRetentionMs: settings.offsetsRetentionMs,
      nextMemberId: (groupId, name) => this.nextMemberId(groupId, name),
      isInProcess: (groupId, memberId) => this.#inProcessMembers.get(groupId)?.has(memberId) === true,
      isConnected: (groupId, memberId) => this.isConnected(groupId, memberId),
      groupChanged: (groupId) => this.#notify(groupId),
    };
  }

  /** The part of a broker that coordinates. */
  join(process: GroupCoordinatorProcess): GroupCoordinator {
    const coordinator = new GroupCoordinator(process, this.#context);
    this.#coordinators.set(process.brokerId, { process, coordinator });
    return coordinator;
  }

  /** The group's partition of `__consumer_offsets`, which is created on first use. */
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

  /** The coordinator's broker ID; -1 if the group's partition has no leader. */
  brokerOf(groupId: string): number {
    return this.partitionOf(groupId).leadership.leader;
  }

  /** Null while no running broker coordinates the group. */
  shardOf(groupId: string): GroupShard | null {
    return this.#shardAt(this.partitionOf(groupId));
  }

  /** Returns the shards that a running broker coordinates. */
  shards(): GroupShard[] {
    return this.#controller.partitionsOf(offsetsTopic).flatMap((partition) => this.#shardAt(partition) ?? []);
  }

  #shardAt(partition: Partition): GroupShard | null {
    const found = this.#coordinators.get(partition.leadership.leader);
    return found?.process.isRunning ? found.coordinator.shardOf(partition) : null;
  }

  topicChanged(topic: string): void {
    for (const { coordinator } of this.#coordinators.values()) coordinator.topicChanged(topic);
    for (const groupId of this.#inProcessMembers.keys()) this.#notify(groupId);
  }

  /** Reads every group from the log. */
  storedGroups(): [groupId: string, group: StoredGroup][] {
    return this.#controller
      .partitionsOf(offsetsTopic)
      .flatMap((partition) => [...new GroupPartition(partition, partition.shown, this.#settings.runtime).groups]);
  }

  topicNameOf(topicId: string): string | undefined {
    return this.#controller.topicNameOf(topicId);
  }

  /** Falls back to the log if the group has no coordinator. */
  committed(groupId: string, name: PartitionName): number | null {
    if (this.#controller.partitionsOf(offsetsTopic).length === 0) return null;
    const shard = this.shardOf(groupId);
    if (shard !== null) return shard.committed(groupId, name)?.offset ?? null;
    const partition = this.partitionOf(groupId);
    const { offsets } = new GroupPartition(partition, partition.shown, this.#settings.runtime);
    const found = offsets.find(groupId, name);
    return found !== undefined && isOfTopic(found, this.#controller.topicId(name.topic)) ? found.offset : null;
  }

  /** A cluster-wide counter replaces Kafka's UUID: a new coordinator cannot know which IDs the previous one issued. */
  nextMemberId(groupId: string, name = groupId): string {
    const count = (this.#named.get(groupId) ?? 0) + 1;
    this.#named.set(groupId, count);
    return `${name}-${count}`;
  }

  // ---- members in this process

  enter(groupId: string, listener: GroupListener): void {
    const inProcessMembers = this.#inProcessMembers.get(groupId) ?? new Map();
    this.#inProcessMembers.set(groupId, inProcessMembers.set(listener.memberId, listener));
    this.#notify(groupId);
  }

  leave(groupId: string, { memberId }: GroupListener): void {
    const inProcessMembers = this.#inProcessMembers.get(groupId);
    inProcessMembers?.delete(memberId);
    if (inProcessMembers?.size === 0) this.#inProcessMembers.delete(groupId);
  }

  /** Notifies members one by one until the group stops changing. */
  #notify(groupId: string): void {
    this.#changed.add(groupId);
    if (this.#isNotifying) return;
    this.#isNotifying = true;
    for (const changed of this.#changed) {
      this.#changed.delete(changed);
      for (const listener of [...(this.#inProcessMembers.get(changed)?.values() ?? [])]) listener.reconcile();
      this.#scheduleExpiry(changed);
    }
    this.#isNotifying = false;
  }

  /** Notifies waiting members when the coordinator changes. */
  #followLeader(partition: Partition): void {
    let reportedLeader = this.#leaderOf(partition);
    partition.watch(() => {
      const leader = this.#leaderOf(partition);
      if (leader === reportedLeader) return;
      reportedLeader = leader;
      for (const groupId of this.#inProcessMembers.keys())
        if (offsetsPartitionOf(groupId) === partition.index) this.#notify(groupId);
    });
  }

  /** A value unique to each leader epoch; -1 if no leader is running. */
  #leaderOf({ leader, leadership }: Partition): number {
    return leader === undefined ? -1 : leadership.leaderEpoch;
  }

  /** In-process members send no heartbeats, so a timer must expire the other members for them. */
  #scheduleExpiry(groupId: string): void {
    const { runtime } = this.#settings;
    const timer = this.#timers.get(groupId);
    if (timer !== undefined) runtime.cancel(timer);
    this.#timers.delete(groupId);
    if (!this.#inProcessMembers.has(groupId)) return;
    const group = this.shardOf(groupId)?.find(groupId);
    const endsMs = group?.kind === 'consumer' ? group.nextDeadlineMs : Number.POSITIVE_INFINITY;
    if (endsMs === Number.POSITIVE_INFINITY) return;
    const reconcile = (): void => {
      this.#timers.delete(groupId);
      this.#notify(groupId);
    };
    this.#timers.set(groupId, scheduleQuietly(runtime, Math.max(0, endsMs - runtime.monotonicMs()), reconcile));
  }
}
