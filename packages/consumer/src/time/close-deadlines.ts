import type { Runtime } from '@sendonce/foundation';
import { MovableDeadline } from './movable-deadline.ts';

/** The time that the final commit and leaving the group normally need at most, including retries. */
const finishMs = 2_000;
/** The largest fraction of the timeout that is reserved for the final commit and for leaving the group. */
const finishShare = 0.2;

/** Divides the timeout of the consumer's `close()` among its steps. Time that one step does not use is available to the next. */
export class CloseDeadlines {
  /** The deadline for running handlers to finish. */
  readonly drain: MovableDeadline;
  /** The deadline for the final offset commit. */
  readonly commit: MovableDeadline;
  /** The deadline for leaving the group and closing the transport. */
  readonly end: MovableDeadline;
  #isDrainSetByClose = false;

  constructor(runtime: Runtime) {
    this.drain = new MovableDeadline(runtime);
    this.commit = new MovableDeadline(runtime);
    this.end = new MovableDeadline(runtime);
  }

  /** Whether a `timeoutMs` that was passed to `close()` has set the deadline `drain`, so that `drainTimeoutMs` has no say in it. */
  get isDrainSetByClose(): boolean {
    return this.#isDrainSetByClose;
  }

  /**
   * Limits the whole of `close()` to `timeoutMs`. A timeout of 0 skips only the wait for handlers: the consumer still gets time to commit
   * and to leave the group.
   */
  limitTo(timeoutMs: number): void {
    const reservedMs = Math.min(finishMs, finishShare * timeoutMs);
    this.#isDrainSetByClose ||= timeoutMs - reservedMs < this.drain.leftMs;
    if (timeoutMs === 0) this.limitDrainTo(0);
    else this.#limit(timeoutMs, reservedMs);
  }

  /** Sets the deadlines from a timeout that is meant for handlers. If it is too short for the final requests, they get additional time. */
  limitDrainTo(drainTimeoutMs: number): void {
    const totalMs = Math.max(drainTimeoutMs, finishMs);
    this.#limit(totalMs, Math.max(totalMs - drainTimeoutMs, Math.min(finishMs, finishShare * totalMs)));
  }

  #limit(totalMs: number, reservedMs: number): void {
    this.drain.limitTo(totalMs - reservedMs);
    this.commit.limitTo(totalMs - reservedMs / 3);
    this.end.limitTo(totalMs);
  }
}
