import { backoffMs, guarded, type Runtime, type TimerHandle } from '@sendonce/foundation';
import { retryPolicy } from './row-buffer.ts';

/**
 * Repeats a step that uses the database, with backoff after errors. The step resolves to the pause before the next step, which may be
 * infinite.
 */
export class Loop {
  /** The error of the last step, or `null` if that step succeeded. */
  error: Error | null = null;
  readonly #runtime: Runtime;
  readonly #step: () => Promise<number>;
  readonly #onError: (error: Error) => void;
  #stepStartedAtMs: number | null = null;
  #running: Promise<void> = Promise.resolve();
  #isStopped = false;
  #isWoken = false;
  #timer: TimerHandle | null = null;
  #resume: (() => void) | null = null;

  constructor(runtime: Runtime, step: () => Promise<number>, onError: (error: Error) => void) {
    this.#runtime = runtime;
    this.#step = step;
    this.#onError = onError;
  }

  /** How long the current step has taken so far. */
  get busyMs(): number {
    return this.#stepStartedAtMs === null ? 0 : this.#runtime.monotonicMs() - this.#stepStartedAtMs;
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Skips the current or next pause, unless that pause is the backoff after an error. */
  wake(): void {
    this.#isWoken = true;
    if (this.error === null) this.#endPause();
  }

  /** Stops the loop, and resolves when the current step has ended. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.#endPause();
    return this.#running;
  }

  async #run(): Promise<void> {
    const runtime = this.#runtime;
    for (let failures = 0; !this.#isStopped;) {
      let pauseMs: number;
      this.#isWoken = false;
      this.#stepStartedAtMs = runtime.monotonicMs();
      try {
        pauseMs = await this.#step();
        if (this.#isWoken) pauseMs = 0;
        this.error = null;
        failures = 0;
      } catch (error) {
        guarded(() => this.#onError(error as Error));
        this.error = error as Error;
        pauseMs = backoffMs(retryPolicy, ++failures, runtime.random());
      }
      this.#stepStartedAtMs = null;
      await new Promise<void>((resolve) => {
        // Even without a pause, the loop yields to the event loop. PGlite responds without doing so, which would starve the producer.
        if (pauseMs <= 0 || this.#isStopped) return runtime.endOfTurn(resolve);
        this.#resume = resolve;
        this.#timer = Number.isFinite(pauseMs) ? runtime.schedule(pauseMs, () => this.#endPause()) : null;
      });
    }
  }

  #endPause(): void {
    if (this.#resume === null) return;
    if (this.#timer !== null) this.#runtime.cancel(this.#timer);
    this.#runtime.endOfTurn(this.#resume);
    this.#resume = null;
  }
}
