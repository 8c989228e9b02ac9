/** A deadline that is this late was held up by a pause of the process, and not by a busy event loop. */
const pauseMs = 500;

/** Something that wants to be called at a time. Is in at most one queue, at one position. */
export abstract class Deadline {
  /** On the runtime's monotonic clock. Changed only by the queue. */
  atMs = 0;
  /** Index in the heap; -1 while it is in none. */
  heapIndex = -1;
  /** Index in the line; -1 while it is in none. */
  lineIndex = -1;
  abstract onDue(nowMs: number): void;

  /** Whether the process stood still when this fell due, so that whatever it waits for may have had no chance. */
  wasMissed(nowMs: number): boolean {
    return nowMs - this.atMs > pauseMs;
  }

  /** Whether it is in a queue. */
  get isSet(): boolean {
    return this.lineIndex >= 0 || this.heapIndex >= 0;
  }
}

/** A deadline that calls a function: for the few that are not part of a hot path. */
export class CallbackDeadline extends Deadline {
  readonly onDue: (nowMs: number) => void;
  constructor(onDue: (nowMs: number) => void) {
    super();
    this.onDue = onDue;
  }
}
