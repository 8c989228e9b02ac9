import { type Runtime, SendonceError, type TimerHandle } from '@sendonce/kafka-protocol/common';
import { backoffMs } from '../time/backoff.ts';
import { Condition } from '../time/condition.ts';
import { consumerSource } from './error-sources.ts';
import { textOf } from './error-text.ts';
import type { OngoingErrors } from './ongoing-errors.ts';

const longestPauseMs = 2_000;
/** An internal error that has not recurred for this long is over. */
const quietMs = 10_000;

interface Dependencies {
  readonly runtime: Runtime;
  readonly errors: OngoingErrors;
  /** Starts whatever work is due. */
  wake(): void;
  stop(): void;
}

/**
 * Keeps an internal error from ending the process (rule H1). It is reported, and the work is resumed after a backoff. Where resuming could
 * skip a message, the consumer is stopped instead. Closing it ends all background work.
 */
export class Supervisor {
  /** For all of the consumer's parts: an error in one of its callbacks is reported, and the consumer is woken again. */
  readonly runtime: Runtime;
  readonly #deps: Dependencies;
  readonly #closing: Condition;
  readonly #closeListeners: (() => void)[] = [];
  /** Errors since the last quiet period. */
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

  /** Why the consumer has stopped itself; `null` if it has not. */
  get stopReason(): string | null {
    return this.#stopReason;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Resolves after `ms`, or when it closes. */
  sleep(ms: number): Promise<void> {
    return this.#closing.wait(ms);
  }

  onClose(listener: () => void): void {
    this.#closeListeners.push(listener);
  }

  /** For a task that nobody awaits. It must reset its "is running" flags in `finally`, so that the next wake-up can start it again. */
  watch(task: Promise<unknown>): void {
    task.catch((error: unknown) => this.#wakeAfter(error));
  }

  /** Runs a callback, which may be async. */
  call(callback: () => unknown): void {
    try {
      const returned = callback();
      if (returned instanceof Promise) this.watch(returned);
    } catch (error) {
      void this.#wakeAfter(error);
    }
  }

  /** Runs a loop, again after each error, until it returns or the consumer has closed. Never rejects. */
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

  /** The first error is an incident. One that recurs is ongoing, and fails readiness. */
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

  /** For an error after which messages that were read may never be handled. */
  stop(cause: unknown): void {
    if (this.#stopReason !== null) return;
    const error = internalError('It has stopped, so that no message is skipped. Restart it.', cause);
    this.#stopReason = error.message;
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
    if (!this.#isClosed) await this.sleep(backoffMs(this.#failures, longestPauseMs, this.runtime));
  }

  #cancelTimer(): void {
    if (this.#quietTimer !== null) this.runtime.cancel(this.#quietTimer);
  }
}

function internalError(outcome: string, cause: unknown): SendonceError {
  const message = `The consumer had an internal error; please report it as a bug in sendonce. ${outcome} The error: ${textOf(cause)}`;
  return new SendonceError(message, { code: 'INTERNAL', cause });
}
