/** A partition's replica assignment, which includes adding and removing replicas during a reassignment. Immutable. */
export interface Placement {
  /** Broker IDs, the preferred leader first. */
  readonly replicas: readonly number[];
  readonly adding: readonly number[];
  readonly removing: readonly number[];
}

/** A {@link Placement} with no reassignment in progress, and its ISR. */
export interface SettledPlacement {
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export const settledOn = (replicas: readonly number[]): Placement => ({ replicas, adding: [], removing: [] });

export const isMoving = ({ adding, removing }: Placement): boolean => adding.length + removing.length > 0;

const inOrder = (brokerIds: readonly number[]): readonly number[] => brokerIds.toSorted((one, other) => one - other);

/** During a reassignment, Kafka keeps the adding and removing sets unless the new target supplies others. */
export function movedTo(target: readonly number[], { replicas, ...before }: Placement): Placement {
  const removing = inOrder(replicas.filter((brokerId) => !target.includes(brokerId)));
  const adding = inOrder(target.filter((brokerId) => !replicas.includes(brokerId)));
  return {
    replicas: [...target, ...removing],
    adding: adding.length > 0 ? adding : before.adding,
    removing: removing.length > 0 ? removing : before.removing,
  };
}

/**
 * The completed reassignment; null while replicas are catching up. As in Kafka, existing replicas are awaited only if
 * the replication factor decreases.
 */
export function completed({ replicas, adding, removing }: Placement, isr: readonly number[]): SettledPlacement | null {
  const stays = (brokerId: number): boolean => !removing.includes(brokerId);
  const settled = { replicas: replicas.filter(stays), isr: isr.filter(stays) };
  const awaited = adding.length < removing.length ? settled.replicas : adding;
  return settled.isr.length > 0 && awaited.every((brokerId) => isr.includes(brokerId)) ? settled : null;
}

/** Reverts to the original replicas; null if none of them is still in sync. */
export function reverted({ replicas, adding }: Placement, isr: readonly number[]): SettledPlacement | null {
  const wasThere = (brokerId: number): boolean => !adding.includes(brokerId);
  const settled = { replicas: replicas.filter(wasThere), isr: isr.filter(wasThere) };
  return settled.isr.length > 0 ? settled : null;
}
