import type { Runtime } from '@sendonce/kafka-protocol/common';
import { MovableDeadline } from './movable-deadline.ts';

/** What the last commit and leaving the group normally need at most, with retries. */
const finishMs = 2_000;
/** The part of a short timeout that is kept for them. */
const finishShare = 0.2;

/** Divides the timeout of `close` among its steps. What one step leaves over goes to the next. */
export class CloseDeadlines {
  /** For running handlers. */
  readonly drain: MovableDeadline;
  /** For the last commit. */
  readonly commit: MovableDeadline;
  /** For leaving the group and closing the transport. */
  readonly end: MovableDeadline;

  constructor(runtime: Runtime) {
    this.drain = new MovableDeadline(runtime);
    this.commit = new MovableDeadline(runtime);
    this.end = new MovableDeadline(runtime);
  }

  /** 0 means that handlers are not waited for. It still commits and leaves, which no time at all would rule out. */
  limitTo(timeoutMs: number): void {
    if (timeoutMs === 0) this.limitDrainTo(0);
    else this.#limit(timeoutMs, Math.min(finishMs, finishShare * timeoutMs));
  }

  /** For a timeout that was chosen with handlers in mind, and may be too short for any request. */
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
