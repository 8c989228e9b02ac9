/** A partition's leader and ISR, as decided by the controller. Immutable. */
export interface Leadership {
  /** Broker id; -1 while no in-sync replica is up. */
  readonly leader: number;
  /** Grows with each change of `leader`. */
  readonly leaderEpoch: number;
  /** Broker ids of the in-sync replicas: each has every record below the high watermark. Never empty. */
  readonly isr: readonly number[];
}

export const noLeader = -1;

export function elect(leadership: Leadership, leader: number): Leadership {
  return { ...leadership, leader, leaderEpoch: leadership.leaderEpoch + 1 };
}

/**
 * Removes a failed broker from the ISR unless it is the last member: only that replica is known to have every
 * acknowledged record, so no other may lead without an unclean election.
 */
export function afterBrokerDown(
  leadership: Leadership,
  brokerId: number,
  assigned: readonly number[],
  isAvailable: (brokerId: number) => boolean,
): Leadership {
  const { leader, isr } = leadership;
  if (!isr.includes(brokerId)) return leadership;
  if (isr.length === 1) return leader === brokerId ? elect(leadership, noLeader) : leadership;
  const shrunk = { ...leadership, isr: isr.filter((id) => id !== brokerId) };
  return leader === brokerId ? elect(shrunk, firstAvailable(shrunk.isr, assigned, isAvailable)) : shrunk;
}

/** A broker came up: it becomes the leader of a leaderless partition if it is in the ISR. */
export function afterBrokerUp(leadership: Leadership, brokerId: number): Leadership {
  if (leadership.leader !== noLeader || !leadership.isr.includes(brokerId)) return leadership;
  return elect(leadership, brokerId);
}

/** The first live in-sync replica in assignment order; {@link noLeader} if there is none. */
export function firstAvailable(
  isr: readonly number[],
  assigned: readonly number[],
  isAvailable: (brokerId: number) => boolean,
): number {
  return assigned.find((brokerId) => isr.includes(brokerId) && isAvailable(brokerId)) ?? noLeader;
}

/** An unclean election: the out-of-sync replica's log becomes authoritative. */
export function electUnclean(leadership: Leadership, leader: number): Leadership {
  return { leader, leaderEpoch: leadership.leaderEpoch + 1, isr: [leader] };
}
