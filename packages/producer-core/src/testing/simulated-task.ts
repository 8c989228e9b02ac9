/** Something to run at a virtual time. */
export interface SimulatedTask {
  readonly dueMs: number;
  /** Breaks ties between tasks that are due at the same time. */
  readonly rank: number;
  /** Breaks the ties that `rank` leaves: the order of the calls. */
  readonly order: number;
  readonly callback: () => void;
  /** Who scheduled it, and how: for messages. */
  readonly origin: string;
  readonly kind: 'timer' | 'endOfTurn';
  /** Index in the heap; -1 once it ran or was cancelled. */
  heapIndex: number;
}

export function describeTask({ kind, callback, origin, dueMs }: SimulatedTask): string {
  return `${kind} "${callback.name || 'anonymous'}" of ${origin} due at ${dueMs} ms`;
}

/** Whether `one` runs first. */
export function isBefore(one: SimulatedTask, other: SimulatedTask): boolean {
  if (one.dueMs !== other.dueMs) return one.dueMs < other.dueMs;
  if (one.rank !== other.rank) return one.rank < other.rank;
  return one.order < other.order;
}
