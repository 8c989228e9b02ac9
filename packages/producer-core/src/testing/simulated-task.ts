/** Something to run at a virtual time. */
export class SimulatedTask {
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
  heapIndex = -1;

  constructor(
    dueMs: number,
    rank: number,
    order: number,
    callback: () => void,
    origin: string,
    kind: SimulatedTask['kind'],
  ) {
    this.dueMs = dueMs;
    this.rank = rank;
    this.order = order;
    this.callback = callback;
    this.origin = origin;
    this.kind = kind;
  }

  describe(): string {
    const name = this.callback.name === '' ? 'anonymous' : this.callback.name;
    return `${this.kind} "${name}" of ${this.origin} due at ${this.dueMs} ms`;
  }
}

/** Whether `one` runs first. */
export function isBefore(one: SimulatedTask, other: SimulatedTask): boolean {
  if (one.dueMs !== other.dueMs) return one.dueMs < other.dueMs;
  if (one.rank !== other.rank) return one.rank < other.rank;
  return one.order < other.order;
}
