/** Which brokers have a partition. While it moves those that come and those that go both do. A value: a change is another one. */
export interface Placement {
  /** Broker ids; the first one is the leader that is preferred. */
  readonly replicas: readonly number[];
  readonly adding: readonly number[];
  readonly removing: readonly number[];
}

/** A {@link Placement} that is no longer on its way, and who of it is in sync. */
export interface SettledPlacement {
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export const settledOn = (replicas: readonly number[]): Placement => ({ replicas, adding: [], removing: [] });

export const isMoving = ({ adding, removing }: Placement): boolean => adding.length + removing.length > 0;

const inOrder = (brokerIds: readonly number[]): readonly number[] => brokerIds.toSorted((one, other) => one - other);

/** Where it is on its way already, Kafka goes on adding and removing the same brokers, unless there are others now. */
export function movedTo(target: readonly number[], { replicas, ...before }: Placement): Placement {
  const removing = inOrder(replicas.filter((brokerId) => !target.includes(brokerId)));
  const adding = inOrder(target.filter((brokerId) => !replicas.includes(brokerId)));
  return {
    replicas: [...target, ...removing],
    adding: adding.length > 0 ? adding : before.adding,
    removing: removing.length > 0 ? removing : before.removing,
  };
}

/** Where the move ends; null while replicas have to catch up. As in Kafka, those that were there before are waited for only where it gets fewer. */
export function completed({ replicas, adding, removing }: Placement, isr: readonly number[]): SettledPlacement | null {
  const stays = (brokerId: number): boolean => !removing.includes(brokerId);
  const settled = { replicas: replicas.filter(stays), isr: isr.filter(stays) };
  const awaited = adding.length < removing.length ? settled.replicas : adding;
  return settled.isr.length > 0 && awaited.every((brokerId) => isr.includes(brokerId)) ? settled : null;
}

/** Back to the brokers that had it; null when none of them is in sync any more. */
export function reverted({ replicas, adding }: Placement, isr: readonly number[]): SettledPlacement | null {
  const wasThere = (brokerId: number): boolean => !adding.includes(brokerId);
  const settled = { replicas: replicas.filter(wasThere), isr: isr.filter(wasThere) };
  return settled.isr.length > 0 ? settled : null;
}
