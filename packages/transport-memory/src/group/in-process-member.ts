import type { PartitionName } from '../config/partition-name.ts';
import { byTopic, noPartitions } from './assignment.ts';
import { isReconciled } from './consumer-group.ts';
import { leaveEpoch } from './consumer-heartbeat.ts';
import type { GroupCoordinators, GroupListener } from './coordinators.ts';
import type { OffsetToCommit } from './group-requests.ts';
import type { GroupShard } from './group-shard.ts';

const rebalanceTimeoutMs = 60_000;

/**
 * An in-process KIP-848 member. It is notified of every change and reconciles immediately instead of over several
 * heartbeats.
 */
export class InProcessMember implements GroupListener {
  readonly memberId: string;
  readonly groupId: string;
  readonly #topics: readonly string[];
  readonly #coordinators: GroupCoordinators;
  readonly #assign: (partitions: readonly PartitionName[]) => void;
  /** Callers waiting for a coordinator. */
  #waiting: (() => void)[] = [];
  #hasLeft = false;

  /** `assign` receives the member's partitions after every reconciliation. */
  constructor(
    groupId: string,
    topics: readonly string[],
    coordinators: GroupCoordinators,
    assign: (partitions: readonly PartitionName[]) => void,
  ) {
    this.groupId = groupId;
    this.#topics = topics;
    this.#coordinators = coordinators;
    this.#assign = assign;
    this.memberId = coordinators.nextMemberId(groupId);
  }

  join(): void {
    this.#coordinators.enter(this.groupId, this);
  }

  leave(): void {
    this.#hasLeft = true;
    this.#coordinators.leave(this.groupId, this);
    const shard = this.#coordinators.shardOf(this.groupId);
    if (shard !== null) this.#heartbeat(shard, leaveEpoch);
  }

  reconcile(): void {
    const shard = this.#coordinators.shardOf(this.groupId);
    if (shard === null || this.#hasLeft) return;
    for (let before = this.#find(shard); ;) {
      if (before !== undefined) this.#assign(before.partitions);
      if (before?.isSettled) break;
      this.#heartbeat(shard, before?.member.epoch ?? 0);
      const after = this.#find(shard);
      if (after?.member === before?.member) break;
      before = after;
    }
    for (const resume of this.#waiting.splice(0)) resume();
  }

  /** Waits for a coordinator and resolves once its log has the offsets, without waiting for replication. */
  async commit(takeOffsets: () => readonly OffsetToCommit[]): Promise<void> {
    let shard = this.#coordinators.shardOf(this.groupId);
    while (shard === null) {
      await new Promise<void>((resolve) => {
        this.#waiting.push(resolve);
      });
      shard = this.#coordinators.shardOf(this.groupId);
    }
    const offsets = takeOffsets();
    if (offsets.length === 0) return;
    const generation = this.#find(shard)?.member.epoch ?? -1;
    const commit = { memberId: this.memberId, instanceId: null, generation, offsets, isOld: false, retentionMs: -1 };
    shard.handle({ groupId: this.groupId, kind: 'commit', commit }, () => {});
  }

  #find(shard: GroupShard) {
    const group = shard.find(this.groupId);
    const member = group?.kind === 'consumer' ? group.state.members.get(this.memberId) : undefined;
    if (group?.kind !== 'consumer' || member === undefined) return undefined;
    const partitions = byTopic(member.assigned).flatMap(({ topicId, partitions: numbers }) => {
      const topic = this.#coordinators.topicNameOf(topicId);
      return topic === undefined ? [] : numbers.map((partition) => ({ topic, partition }));
    });
    const { epoch, isMetadataFresh } = group.state;
    return { member, partitions, isSettled: isMetadataFresh && isReconciled(member, epoch) };
  }

  #heartbeat(shard: GroupShard, memberEpoch: number): void {
    const group = shard.find(this.groupId);
    const member = group?.kind === 'consumer' ? group.state.members.get(this.memberId) : undefined;
    const heartbeat = {
      memberId: this.memberId,
      memberEpoch,
      instanceId: null,
      rackId: null,
      clientId: this.memberId,
      rebalanceTimeoutMs,
      topics: this.#topics,
      regex: null,
      assignor: null,
      owned: member?.assigned ?? noPartitions,
    };
    shard.handle({ groupId: this.groupId, kind: 'consumerHeartbeat', heartbeat }, () => {});
  }
}
