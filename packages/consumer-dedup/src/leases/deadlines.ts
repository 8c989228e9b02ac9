import { outsideCallers } from '@sendonce/foundation';

/** A callback that waits in {@link Deadlines}. */
export interface Deadline {
  readonly dueMs: number;
  readonly onDue: () => void;
  previous: Deadline | null;
  next: Deadline | null;
}

/**
 * Callbacks that share one timer, in place of a timer for each event. Nearly all are removed before they are due, and each new one is due
 * at about the end, so they are kept in a sorted list.
 *
 * Callbacks run in no caller's async context, and after pending I/O. After a blocked event loop, Node runs timers before it reads sockets,
 * so a response that has already arrived would otherwise seem late.
 */
export class Deadlines {
  readonly #keepsAlive: boolean;
  #first: Deadline | null = null;
  #last: Deadline | null = null;
  /** It runs while the list is not empty, and may be set for a deadline that has since been removed. */
  #timer: NodeJS.Timeout | undefined;
  #timerDueMs = Number.POSITIVE_INFINITY;

  /** `keepsAlive` says whether a waiting callback keeps the process running. */
  constructor({ keepsAlive }: { readonly keepsAlive: boolean }) {
    this.#keepsAlive = keepsAlive;
  }

  /** `dueMs` is a time of `performance.now()`. `onDue` must not throw. */
  add(dueMs: number, onDue: () => void): Deadline {
    let previous = this.#last;
    while (previous !== null && previous.dueMs > dueMs) previous = previous.previous;
    const deadline: Deadline = { dueMs, onDue, previous: null, next: null };
    const next = previous === null ? this.#first : previous.next;
    this.#link(previous, deadline);
    this.#link(deadline, next);
    if (dueMs < this.#timerDueMs) this.#setTimer(dueMs, performance.now());
    return deadline;
  }

  /** Does nothing if the callback has run, or has been removed. */
  remove(deadline: Deadline | null): void {
    if (deadline === null || (deadline.previous === null && deadline !== this.#first)) return;
    this.#link(deadline.previous, deadline.next);
    deadline.previous = deadline.next = null;
    if (this.#first === null) this.#clearTimer();
  }

  #link(previous: Deadline | null, next: Deadline | null): void {
    if (previous === null) this.#first = next;
    else previous.next = next;
    if (next === null) this.#last = previous;
    else next.previous = previous;
  }

  #setTimer(dueMs: number, nowMs: number): void {
    this.#clearTimer();
    // A timer may fire a little early. And only what is due by now has the coming round of I/O before it.
    const onTimer = (): void => void setImmediate(this.#sweep, Math.max(dueMs, performance.now()));
    this.#timer = outsideCallers(() => setTimeout(onTimer, Math.max(0, Math.ceil(dueMs - nowMs))));
    this.#timerDueMs = dueMs;
    if (!this.#keepsAlive) this.#timer.unref();
  }

  #clearTimer(): void {
    // Node discards its list of timers for a delay when the last one is cleared, unless that one is unreferenced.
    clearTimeout(this.#timer?.unref());
    this.#timerDueMs = Number.POSITIVE_INFINITY;
  }

  readonly #sweep = (untilMs: number): void => {
    const due: Deadline[] = [];
    for (let first = this.#first; first !== null && first.dueMs <= untilMs; first = this.#first) {
      due.push(first);
      this.remove(first);
    }
    if (this.#first !== null) this.#setTimer(this.#first.dueMs, Math.max(untilMs, performance.now()));
    for (const { onDue } of due) onDue();
  };
}
