import { quotingError, type Runtime, type SendonceError, summaryOf, type TimerHandle } from '@sendonce/foundation';
import { backoffMs } from '../time/backoff.ts';
import { Condition } from '../time/condition.ts';
import { consumerSource } from './error-sources.ts';
import { textOf } from './error-text.ts';
import type { OngoingErrors } from './ongoing-errors.ts';

const longestBackoffMs = 2_000;
/** An internal error counts as resolved once it has not recurred for this long. */
const quietMs = 10_000;

interface Dependencies {
  readonly runtime: Runtime;
  readonly errors: OngoingErrors;
  /** Starts whatever work of the consumer is due. */
  wake(): void;
  stop(): void;
}

// See rule H1 (no silent skip or stop).
/**
 * Keeps an internal error from ending the process. The error is reported, and the work is resumed after a backoff. If resuming
 * could skip a message, the consumer is stopped instead. Closing the supervisor ends all background work.
 */
export class Supervisor {
  /** The runtime for all parts of the consumer. If one of its timer callbacks throws, the error is reported and the work is resumed. */
  readonly runtime: Runtime;
  readonly #deps: Dependencies;
  readonly #closing: Condition;
  readonly #closeListeners: (() => void)[] = [];
  /** How many internal errors have occurred since the last `quietMs` without any. */
  #failures = 0;
  #quietTimer: TimerHandle | null = null;
  #isWakeDue = false;
  #isClosed = false;
  #stopReason: string | null = null;

  constructor(deps: Dependencies) {
    const { runtime } = deps;
    this.runtime = {
      monotonicMs: () => runtime.monotonicMs(),
      wallClockMs: () => runtime.wallClockMs(),
      random: () => runtime.random(),
      schedule: (delayMs, callback) => runtime.schedule(delayMs, () => this.call(callback)),
      cancel: (timer) => runtime.cancel(timer),
      endOfTurn: (callback) => runtime.endOfTurn(() => this.call(callback)),
    };
    this.#deps = deps;
    this.#closing = new Condition(runtime);
  }

  /** Why the consumer has stopped itself, or `null` if it has not. */
  get stopReason(): string | null {
    return this.#stopReason;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Resolves after `ms`, or when the supervisor closes. */
  sleep(ms: number): Promise<void> {
    return this.#closing.wait(ms);
  }

  onClose(listener: () => void): void {
    this.#closeListeners.push(listener);
  }

  /**
   * Catches the error of a task that nobody awaits, reports it, and wakes the consumer after a backoff. The task must reset its "is
   * running" flags in `finally`, so that this wake-up can start it again.
   */
  watch(task: Promise<unknown>): void {
    task.catch((error: unknown) => this.#wakeAfter(error));
  }

  /** Runs a callback, which may be async, and treats its errors as {@link watch} does. */
  call(callback: () => unknown): void {
    try {
      const returned = callback();
      if (returned instanceof Promise) this.watch(returned);
    } catch (error) {
      void this.#wakeAfter(error);
    }
  }

  /** Runs `loop` and restarts it after each error, until it returns or the consumer has closed. Never rejects. */
  async keepRunning(loop: () => Promise<void>): Promise<void> {
    do {
      try {
        return await loop();
      } catch (error) {
        this.report(error);
        await this.#backOff();
      }
    } while (!this.#isClosed);
  }

  /**
   * Reports an internal error. The first is only an incident. If errors recur, they count as an ongoing error, which makes `canHandle`
   * false.
   */
  report(cause: unknown): void {
    const { errors } = this.#deps;
    const error = internalError('It continues.', cause);
    if (this.#failures++ === 0) errors.happened(consumerSource, error.message, 'SENDONCE_INTERNAL_ERROR', error);
    else if (!this.#isClosed) errors.failed(consumerSource, error);
    if (this.#isClosed) return;
    this.#cancelTimer();
    this.#quietTimer = this.runtime.schedule(quietMs, () => {
      this.#failures = 0;
      errors.ended(consumerSource);
    });
  }

  /** Stops the consumer. Call this for an error after which messages that were already read might never be handled. */
  stop(cause: unknown): void {
    if (this.#stopReason !== null) return;
    const error = internalError('It has stopped, so that no message is skipped. Restart it.', cause);
    this.#stopReason = summaryOf(error);
    this.#deps.errors.happened(consumerSource, error.message, 'SENDONCE_INTERNAL_ERROR', error);
    this.#deps.stop();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimer();
    this.#closing.notify();
    for (const listener of this.#closeListeners) listener();
  }

  async #wakeAfter(error: unknown): Promise<void> {
    this.report(error);
    if (this.#isWakeDue) return;
    this.#isWakeDue = true;
    await this.#backOff();
    this.#isWakeDue = false;
    if (!this.#isClosed) this.call(() => this.#deps.wake());
  }

  async #backOff(): Promise<void> {
    if (!this.#isClosed) await this.sleep(backoffMs(this.#failures, longestBackoffMs, this.runtime));
  }

  #cancelTimer(): void {
    if (this.#quietTimer !== null) this.runtime.cancel(this.#quietTimer);
  }
}

function internalError(outcome: string, cause: unknown): SendonceError {
  const lead = `The consumer had an internal error; please report it as a bug in sendonce. ${outcome} The error:`;
  return quotingError((quote) => `${lead} ${quote}`, textOf(cause), { code: 'INTERNAL', cause });
}
