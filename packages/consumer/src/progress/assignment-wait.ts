import { consumerGroupDescribe } from '@sendonce/kafka-protocol';
import type { Coordinator } from '../group/coordinator.ts';
import type { GroupMember } from '../group/group-member.ts';
import type { Still } from './partition-progress.ts';
import type { Explanation } from './standstill.ts';

const joining: Explanation = {
  cause: 'joining',
  reason:
    'The consumer is joining its group and waits for an assignment. A rebalance waits for the handlers of other members, and for the session of a dead one to expire.',
};
const awaitingRelease: Explanation = {
  cause: 'joining',
  reason:
    'The consumer waits for an assignment: partitions meant for it are still held by another member, which is finishing its handlers, or is dead and keeps them until its session expires.',
};
const unassigned: Explanation = {
  cause: 'unassigned',
  reason:
    'The group has assigned no partition to this consumer. It has more members than partitions; dead members count until their sessions expire.',
};

/** Tells why a consumer has no partitions, or may lack some. */
export class AssignmentWait {
  readonly #member: GroupMember;
  readonly #coordinator: Coordinator;
  #still: Still | null = null;
  /** How many partitions the coordinator meant this member to have in that epoch. */
  #target: { readonly generation: number; readonly count: number } | null = null;
  /** The epoch that is described, or being described. */
  #generation = -1;

  constructor(member: GroupMember, coordinator: Coordinator) {
    this.#member = member;
    this.#coordinator = coordinator;
  }

  /** `null` while it has partitions and waits for no more. */
  sample(assigned: number, nowMs: number): Still | null {
    const before = this.#still;
    const explanation = this.#explain(assigned);
    const causeSinceMs = before !== null && before.cause === explanation?.cause ? before.causeSinceMs : nowMs;
    this.#still = explanation && { ...explanation, sinceMs: before?.sinceMs ?? nowMs, causeSinceMs };
    return this.#still;
  }

  #explain(assigned: number): Explanation | null {
    const { state, generation } = this.#member;
    if (state !== 'stable') return joining;
    // A wait that has begun continues into the next epoch, until that is described.
    const isCurrent = this.#target?.generation === generation || this.#still?.reason === awaitingRelease.reason;
    if (isCurrent && this.#target!.count > assigned) return awaitingRelease;
    return assigned === 0 ? unassigned : null;
  }

  /**
   * With the consumer protocol (KIP-848), an assignment does not show whether more partitions are to follow. The group's description does; it
   * is requested once per epoch. Never rejects.
   */
  async describe(): Promise<void> {
    const { groupId, groupProtocol, generation, memberId, state } = this.#member;
    if (groupProtocol !== 'consumer' || state !== 'stable' || generation === this.#generation) return;
    this.#generation = generation;
    try {
      const request = { groupIds: [groupId] };
      const { body } = await this.#coordinator.request(consumerGroupDescribe, request, { connection: 'ends' });
      const self = body.groups[0]?.members.find((member) => member.memberId === memberId);
      const target = self?.targetAssignment.topicPartitions;
      if (target === undefined) this.#generation = -1;
      else this.#target = { generation, count: target.reduce((sum, { partitions }) => sum + partitions.length, 0) };
    } catch {
      // Heartbeats report an unreachable coordinator.
      this.#generation = -1;
    }
  }
}
