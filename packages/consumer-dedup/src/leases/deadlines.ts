import { outsideCallers, RunningItems } from '@sendonce/foundation';

interface Deadline {
  readonly dueMs: number;
  readonly onDue: () => void;
  readonly remove: () => void;
}

/**
 * Callbacks that share one timer, in place of a timer for each event. Nearly all are removed before they are due, so a sweep is rare.
 *
 * Callbacks run in no caller's async context, and after pending I/O. After a blocked event loop, Node runs timers before it reads sockets,
 * so a response that has already arrived would otherwise seem late.
 */
export class Deadlines {
  readonly #keepsAlive: boolean;
  readonly #waiting = new RunningItems<Deadline>();
  /** The shared timer. It runs while any callback waits, and may be set for the time of one that has since been removed. */
  #timer: NodeJS.Timeout | undefined;
  #timerDueMs = Number.POSITIVE_INFINITY;

  /** `keepsAlive` says whether a waiting callback keeps the process running. */
  constructor({ keepsAlive }: { readonly keepsAlive: boolean }) {
    this.#keepsAlive = keepsAlive;
  }

  /** Returns the function that removes the callback. `dueMs` is a time of `performance.now()`. `onDue` must not throw. */
  add(dueMs: number, onDue: () => void): () => void {
    const remove = (): void => {
      unlink();
      if (this.#waiting.isEmpty) this.#setTimer(Number.POSITIVE_INFINITY);
    };
    const unlink = this.#waiting.add({ dueMs, onDue, remove });
    if (dueMs < this.#timerDueMs) this.#setTimer(dueMs);
    return remove;
  }

  #setTimer(dueMs: number): void {
    // Node keeps a list of timers for each delay, and discards it when its last timer is cleared, unless that timer is unreferenced. So
    // unreferencing first saves building the list again for the next event.
    clearTimeout(this.#timer?.unref());
    this.#timerDueMs = dueMs;
    if (dueMs === Number.POSITIVE_INFINITY) return;
    // Only callbacks that are due by now run after the coming round of I/O. One that falls due later has not had such a round yet, in which
    // its response could arrive. A timer may also fire a little early.
    const onTimer = (): void =>
      void setImmediate((untilMs) => this.#sweep(untilMs), Math.max(dueMs, performance.now()));
    this.#timer = outsideCallers(() => setTimeout(onTimer, Math.max(0, Math.ceil(dueMs - performance.now()))));
    if (!this.#keepsAlive) this.#timer.unref();
  }

  #sweep(untilMs: number): void {
    const { due = [], later = [] } = Object.groupBy(this.#waiting, ({ dueMs }) => (dueMs <= untilMs ? 'due' : 'later'));
    this.#setTimer(later.reduce((first, { dueMs }) => Math.min(first, dueMs), Number.POSITIVE_INFINITY));
    for (const { remove } of due) remove();
    for (const { onDue } of due) onDue();
  }
}
