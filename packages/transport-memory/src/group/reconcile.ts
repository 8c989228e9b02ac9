import { type Assignment, noPartitions } from './assignment.ts';
import { type ConsumerMember, isReconciled } from './consumer-group.ts';

/** A member's target assignment and its epoch, and the partitions currently owned in the group. */
export interface Target {
  readonly epoch: number;
  readonly assignment: Assignment;
  readonly held: Assignment;
}

/**
 * Moves a member one step towards its target: it first revokes partitions, then receives those that others have
 * released. `owned` is what it reported, or null if it reported nothing.
 */
export function reconcile(member: ConsumerMember, target: Target, owned: Assignment | null): ConsumerMember {
  const stillHas = (keys: Assignment): boolean => owned === null || !keys.isDisjointFrom(owned);
  if (isReconciled(member, target.epoch)) return member;
  if (member.state !== 'unrevoked') return next(member, member.epoch, target, stillHas);
  return stillHas(member.revoking) ? member : next(member, member.epoch + 1, target, stillHas);
}

function next(
  member: ConsumerMember,
  epoch: number,
  target: Target,
  stillHas: (keys: Assignment) => boolean,
): ConsumerMember {
  const revoking = member.assigned.difference(target.assignment);
  const kept = member.assigned.difference(revoking);
  const missing = target.assignment.difference(kept);
  if (revoking.size > 0 && stillHas(revoking))
    return { ...member, state: 'unrevoked', ...renumbered(member, epoch), assigned: kept, revoking };
  const free = missing.difference(target.held);
  return {
    ...member,
    ...renumbered(member, target.epoch),
    state: free.size < missing.size ? 'unreleased' : 'stable',
    assigned: kept.union(free),
    revoking: noPartitions,
  };
}

const renumbered = (member: ConsumerMember, epoch: number) => ({ epoch, previousEpoch: member.epoch });
