import { consumerGroupDescribe, protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Coordinator } from '../group/coordinator.ts';
import type { Membership } from '../group/membership.ts';
import type { StandstillSample } from './partition-progress.ts';
import type { Explanation } from './standstill.ts';

const joining: Explanation = {
  cause: 'joining',
  reason:
    'The consumer is joining its group and waits for an assignment. A rebalance waits for the handlers of other members, and for the session of a dead one to expire.',
};
const awaitingOthers: Explanation = {
  cause: 'joining',
  reason:
    'The consumer waits for its full assignment: another member holds partitions and has not taken part in the rebalance. It is finishing its handlers, or is dead and keeps them until its session expires.',
};
const unassigned: Explanation = {
  cause: 'unassigned',
  reason:
    'The group has assigned no partition to this consumer. It has more members than partitions; dead members count until their sessions expire.',
};

function countOf(assignment: {
  readonly topicPartitions: readonly { readonly partitions: readonly number[] }[];
}): number {
  return assignment.topicPartitions.reduce((sum, { partitions }) => sum + partitions.length, 0);
}

/** Explains why a consumer has no partitions, or may lack some. */
export class AssignmentWait {
  readonly #membership: Membership;
  readonly #coordinator: Coordinator;
  #standstill: StandstillSample | null = null;
  /** A member lacks partitions that it is meant to have, or may have to give up some. */
  #isUnsettled = false;
  /** How many partitions this member was meant to have when the group was last described. */
  #targetCount = 0;
  /** The epoch in which the group was last found settled. */
  #settledIn = -1;
  /** When this member first saw that epoch end; `null` while it lasts. */
  #rebalanceSinceMs: number | null = null;
  #isDescribing = false;

  constructor({ membership, coordinator }: { readonly membership: Membership; readonly coordinator: Coordinator }) {
    this.#membership = membership;
    this.#coordinator = coordinator;
  }

  /** `null` while it has partitions and waits for no more. */
  sample(assigned: number, nowMs: number): StandstillSample | null {
    const before = this.#standstill;
    const explanation = this.#explain(assigned);
    const { state, generation } = this.#membership.current;
    const isSettled = state === 'stable' && generation === this.#settledIn;
    this.#rebalanceSinceMs = isSettled ? null : (this.#rebalanceSinceMs ?? nowMs);
    // However late a description shows the wait, and however many epochs and partial assignments have passed since.
    const beganMs = (explanation === awaitingOthers ? this.#rebalanceSinceMs : null) ?? nowMs;
    const causeSinceMs =
      before !== null && before.cause === explanation?.cause ? Math.min(before.causeSinceMs, beganMs) : beganMs;
    const sinceMs = Math.min(before?.sinceMs ?? nowMs, causeSinceMs);
    this.#standstill = explanation && { ...explanation, sinceMs, causeSinceMs };
    return this.#standstill;
  }

  #explain(assigned: number): Explanation | null {
    if (this.#membership.current.state !== 'stable') return joining;
    if (this.#isUnsettled) return awaitingOthers;
    if (assigned > 0) return null;
    // The heartbeat response with its partitions may still be on its way.
    return this.#targetCount > 0 && this.#membership.current.groupProtocol === 'consumer' ? joining : unassigned;
  }

  /**
   * With the consumer protocol (KIP-848), heartbeats do not show that a rebalance waits for another member. The group's description does; it
   * is requested in each epoch until the group has settled. Never rejects.
   */
  async describe(): Promise<void> {
    const { groupProtocol, generation, memberId, state } = this.#membership.current;
    if (groupProtocol !== 'consumer') this.#isUnsettled = false;
    if (groupProtocol !== 'consumer' || state !== 'stable' || generation === this.#settledIn || this.#isDescribing)
      return;
    this.#isDescribing = true;
    try {
      const request = { groupIds: [this.#membership.identity.groupId] };
      const { body } = await this.#coordinator.request(consumerGroupDescribe, request, { connection: 'describe' });
      const [group] = body.groups;
      if (group?.errorCode !== protocolErrorCodes.NONE) return;
      // A description omits the partitions that a member is still revoking. They show as missing from their next owner.
      // The targets are recomputed only with the next heartbeat.
      this.#isUnsettled =
        group.assignmentEpoch < group.groupEpoch ||
        group.members.some(({ memberEpoch, assignment, targetAssignment }) =>
          memberEpoch < group.assignmentEpoch
            ? countOf(assignment) + countOf(targetAssignment) > 0
            : countOf(assignment) < countOf(targetAssignment),
        );
      const own = group.members.find((each) => each.memberId === memberId);
      this.#targetCount = own === undefined ? 0 : countOf(own.targetAssignment);
      if (this.#isUnsettled) return;
      this.#settledIn = generation;
      this.#rebalanceSinceMs = null;
    } catch {
      // Heartbeats report an unreachable coordinator.
    } finally {
      this.#isDescribing = false;
    }
  }
}
