import type { ClusterView } from '../cluster/cluster-view.ts';
import { isUnsupportedApi } from '../cluster/unsupported-api.ts';
import type { Coordinator } from '../group/coordinator.ts';
import { type Description, descriptionOf } from '../group/group-description.ts';
import { groupActionFor } from '../group/group-errors.ts';
import type { Membership } from '../group/membership.ts';
import type { StandstillSample } from './partition-progress.ts';
import type { Explanation } from './standstill.ts';

const closeOnSignal =
  'If this follows a deploy or a restart, make each process close its consumers on SIGTERM and SIGINT, as Nest does with app.enableShutdownHooks().';
const joining: Explanation = {
  cause: 'joining',
  reason: `The consumer is joining its group and waits for an assignment. A rebalance waits for the handlers of other members, and for the session of a dead one to expire. ${closeOnSignal}`,
};
const awaitingOthers: Explanation = {
  cause: 'joining',
  reason: `The consumer waits for its full assignment: another member holds partitions and has not taken part in the rebalance. It is finishing its handlers, or is dead and keeps them until its session expires. ${closeOnSignal}`,
};
const unconfirmed: Explanation = {
  cause: 'joining',
  reason:
    'The consumer has partitions, but does not know yet whether more will follow. If this lasts, the coordinator is slow to describe the group, or cannot be reached.',
};
const unassigned: Explanation = {
  cause: 'unassigned',
  reason:
    'The group has assigned no partition to this consumer. It has more members than partitions; dead members count until their sessions expire.',
};

interface Dependencies {
  readonly membership: Membership;
  readonly coordinator: Coordinator;
  readonly cluster: ClusterView;
}

/** Explains why a consumer has no partitions, or may lack some. */
export class AssignmentWait {
  readonly #deps: Dependencies;
  #standstill: StandstillSample | null = null;
  /** The coordinator's latest description of the group, or `null` if none has arrived since this member was last seen joining. */
  #description: Description | null = null;
  /** The time since which the group may have been rebalancing, or `null` if the rebalance is known to have finished. */
  #rebalanceSinceMs: number | null = null;
  #isDescribing = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Returns why the consumer waits for partitions and since when, or `null` if it has partitions and waits for no more. */
  sample(assigned: number, nowMs: number): StandstillSample | null {
    if (this.#deps.membership.current.state !== 'stable') this.#description = null;
    this.#rebalanceSinceMs = this.#isSettled ? null : (this.#rebalanceSinceMs ?? nowMs);
    const before = this.#standstill;
    const explanation = this.#explain(assigned);
    // A wait for other members is dated from the start of the rebalance, however late the coordinator's description of the group reveals
    // the wait, and however many member epochs and partial assignments have passed since.
    const beganMs = (explanation === awaitingOthers ? this.#rebalanceSinceMs : null) ?? nowMs;
    const causeSinceMs =
      before !== null && before.cause === explanation?.cause ? Math.min(before.causeSinceMs, beganMs) : beganMs;
    const sinceMs = Math.min(before?.sinceMs ?? nowMs, causeSinceMs);
    const shown = explanation?.cause === 'joining' ? (this.#explainSilence() ?? explanation) : explanation;
    this.#standstill = shown && { ...shown, sinceMs, causeSinceMs };
    return this.#standstill;
  }

  get #isSettled(): boolean {
    return (
      this.#description?.isUnsettled === false &&
      this.#description.generation === this.#deps.membership.current.generation
    );
  }

  #explainSilence(): Explanation | null {
    const brokerId = this.#deps.coordinator.silentBrokerId;
    if (brokerId === null) return null;
    const broker = this.#deps.cluster.brokers.find((each) => each.brokerId === brokerId);
    const at = broker === undefined ? '' : ` at ${broker.host}:${broker.port}`;
    return {
      cause: 'joining',
      reason: `The consumer is joining its group, but the coordinator, broker ${brokerId}${at}, is slow or does not respond. Check that broker, and any firewall or proxy in front of it. If it is only slow, the group may be waiting for a dead member.`,
    };
  }

  #explain(assigned: number): Explanation | null {
    const { state, groupProtocol } = this.#deps.membership.current;
    if (state !== 'stable') return joining;
    if (groupProtocol === 'consumer') {
      if (this.#description === null) return assigned > 0 ? unconfirmed : joining;
      if (this.#description.isUnsettled) return awaitingOthers;
      // The group has assigned partitions to this member, but the heartbeat response that delivers them may still be on its way.
      if (assigned === 0 && this.#description.targetCount > 0) return joining;
    }
    return assigned > 0 ? null : unassigned;
  }

  /**
   * Requests the group's description (ConsumerGroupDescribe), unless one has already shown that the rebalance of the current member epoch
   * has finished. With the consumer protocol (KIP-848), only the description shows that a rebalance waits for another member; heartbeats do
   * not. Never rejects.
   */
  async describe(): Promise<void> {
    const { groupProtocol, generation, memberId, state } = this.#deps.membership.current;
    if (groupProtocol !== 'consumer' || state !== 'stable' || this.#isSettled || this.#isDescribing) return;
    // If the broker refuses to describe the group, the assignment has to be taken as complete.
    const refused: Description = { generation, isUnsettled: false, targetCount: 0 };
    this.#isDescribing = true;
    try {
      const { groupId } = this.#deps.membership.identity;
      const group = (await this.#deps.coordinator.admin.describeConsumerGroup(groupId, { connection: 'describe' }))!;
      const action = groupActionFor(group.errorCode);
      if (action === 'none') this.#description = descriptionOf(group, memberId, generation);
      else if (action === 'refused') this.#description = refused;
    } catch (error) {
      // Other errors are ignored, since heartbeats already report an unreachable coordinator.
      if (isUnsupportedApi(error)) this.#description = refused;
    } finally {
      this.#isDescribing = false;
    }
    if (this.#isSettled) this.#rebalanceSinceMs = null;
    // A call after a join that overtook this request has returned at once.
    if (this.#deps.membership.current.generation !== generation) await this.describe();
  }
}
