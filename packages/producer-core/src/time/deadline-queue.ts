import { outsideCallers, type Runtime, scheduleLastCall } from '@sendonce/foundation';
import { CallbackDeadline, type Deadline } from './deadline.ts';
import { DeadlineLine } from './deadline-line.ts';
import { Heap } from './heap.ts';

function rethrow(error: unknown): never {
  throw error;
}

/**
 * All deadlines of a producer behind one timer. Each entry knows its index, so that a settled batch leaves at once: with one entry a
 * batch and 120 s each, entries that only expire would hold memory for two minutes.
 */
export class DeadlineQueue {
  readonly #runtime: Runtime;
  readonly #onError: (error: unknown) => void;
  readonly #line = new DeadlineLine();
  readonly #heap = new Heap<Deadline>((one, other) => one.atMs < other.atMs);
  #cancelTimer: (() => void) | null = null;
  #timerAtMs = Number.POSITIVE_INFINITY;
  #closed = false;

  /** `onError` gets what a deadline's callback throws, which would otherwise be uncaught. */
  constructor(runtime: Runtime, onError: (error: unknown) => void = rethrow) {
    this.#onError = onError;
    this.#runtime = runtime;
  }

  get size(): number {
    return this.#line.size + this.#heap.size;
  }

  /** Adds `deadline`, or moves it when it is already here. */
  set(deadline: Deadline, atMs: number): void {
    if (this.#closed) return;
    this.#takeOut(deadline);
    deadline.atMs = atMs;
    if (this.#line.takes(atMs)) this.#line.add(deadline);
    else this.#heap.add(deadline);
    if (atMs < this.#timerAtMs) this.#arm(atMs);
  }

  remove(deadline: Deadline): void {
    if (!deadline.isSet) return;
    this.#takeOut(deadline);
    if (this.size === 0) this.#disarm();
  }

  /** Resolves after `ms`, or rejects with the signal's reason if that aborts first. */
  pause(ms: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const onAbort = (): void => {
        this.remove(deadline);
        reject(signal.reason);
      };
      const deadline = new CallbackDeadline(() => {
        signal.removeEventListener('abort', onAbort);
        resolve();
      });
      this.set(deadline, this.#runtime.monotonicMs() + ms);
      signal.addEventListener('abort', onAbort, { once: true });
    });
  }

  /** Waits for `work` for at most `timeoutMs`, and passes on its rejection. */
  within(timeoutMs: number, work: Promise<unknown>): Promise<void> {
    return new Promise((resolve, reject) => {
      const deadline = new CallbackDeadline(() => resolve());
      this.set(deadline, this.#runtime.monotonicMs() + timeoutMs);
      work.then(
        () => {
          this.remove(deadline);
          resolve();
        },
        (error: unknown) => {
          this.remove(deadline);
          reject(error);
        },
      );
    });
  }

  close(): void {
    this.#closed = true;
    this.#line.clear();
    this.#heap.clear();
    this.#disarm();
  }

  #takeOut(deadline: Deadline): void {
    if (deadline.lineIndex >= 0) this.#line.remove(deadline);
    else this.#heap.remove(deadline);
  }

  get #first(): Deadline | null {
    const inLine = this.#line.first;
    const inHeap = this.#heap.first;
    if (inLine === null || inHeap === null) return inLine ?? inHeap;
    return inHeap.atMs < inLine.atMs ? inHeap : inLine;
  }

  #arm(atMs: number): void {
    this.#cancelTimer?.();
    this.#timerAtMs = atMs;
    const delayMs = Math.max(0, atMs - this.#runtime.monotonicMs());
    this.#cancelTimer = outsideCallers(() => scheduleLastCall(this.#runtime, delayMs, this.#onTimer));
  }

  /** Nothing is waited for, so nothing may keep the process alive. */
  #disarm(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    this.#timerAtMs = Number.POSITIVE_INFINITY;
  }

  // Removing the earliest deadline does not move the timer, unless the queue becomes empty. So the timer sometimes
  // fires when nothing is due, which is cheaper than setting it again for each settled batch.
  readonly #onTimer = (): void => {
    this.#cancelTimer = null;
    this.#timerAtMs = Number.POSITIVE_INFINITY;
    const nowMs = this.#runtime.monotonicMs();
    for (let first = this.#first; first !== null && first.atMs <= nowMs; first = this.#first) {
      this.remove(first);
      try {
        first.onDue(nowMs);
      } catch (error) {
        this.#onError(error);
      }
    }
    const next = this.#first;
    if (next !== null && !this.#closed && next.atMs < this.#timerAtMs) this.#arm(next.atMs);
  };
}
