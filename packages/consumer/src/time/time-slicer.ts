import type { Runtime } from '@sendonce/producer-core/transport';

const turnMs = 10;
/** Asking the clock costs more than a small message does. */
const maxCallsPerClockRead = 64;
/** When so much has passed between two looks at the clock, it is looked at every time. */
const slowMs = 1;

/**
 * Lets the event loop breathe while messages are handled that nobody has to wait for. Promises alone never let it: heartbeats and requests
 * would stand still as long as there is something in memory (rule H5).
 */
export class TimeSlicer {
  readonly #runtime: Runtime;
  #startedAtMs = 0;
  #clockReadAtMs = 0;
  #callsPerClockRead = 1;
  #calls = 0;
  #next: Promise<void> | null = null;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** Asked after each message. */
  isOver(): boolean {
    if (this.#next !== null) return true;
    if (++this.#calls < this.#callsPerClockRead) return false;
    this.#calls = 0;
    const nowMs = this.#runtime.monotonicMs();
    const isSlow = nowMs - this.#clockReadAtMs > slowMs;
    this.#callsPerClockRead = isSlow ? 1 : Math.min(maxCallsPerClockRead, this.#callsPerClockRead * 2);
    this.#clockReadAtMs = nowMs;
    return nowMs - this.#startedAtMs >= turnMs;
  }

  /** Resolves in the event loop's next turn, for all who wait. */
  next(): Promise<void> {
    this.#next ??= new Promise((resolve) =>
      this.#runtime.endOfTurn(() => {
        this.#next = null;
        this.#startedAtMs = this.#runtime.monotonicMs();
        resolve();
      }),
    );
    return this.#next;
  }
}
