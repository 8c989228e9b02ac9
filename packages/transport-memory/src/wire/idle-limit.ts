import type { Runtime, TimerHandle } from '@sendonce/foundation';
import { scheduleQuietly } from '../config/quiet-timer.ts';

export interface IdleLimitOptions {
  readonly runtime: Runtime;
  readonly limitMs: number;
  /** A connection with a pending request is not idle. */
  readonly isBusy: () => boolean;
  readonly onIdle: () => void;
}

/** An idle timeout that uses one timer regardless of activity. */
export class IdleLimit {
  readonly #options: IdleLimitOptions;
  #activeAtMs: number;
  #timer: TimerHandle;

  constructor(options: IdleLimitOptions) {
    this.#options = options;
    this.#activeAtMs = options.runtime.monotonicMs();
    this.#timer = this.#scheduleCheck(options.limitMs);
  }

  /** Records activity. */
  touch(): void {
    this.#activeAtMs = this.#options.runtime.monotonicMs();
  }

  stop(): void {
    this.#options.runtime.cancel(this.#timer);
  }

  #scheduleCheck(afterMs: number): TimerHandle {
    const { runtime, limitMs, isBusy, onIdle } = this.#options;
    return scheduleQuietly(runtime, afterMs, () => {
      if (isBusy()) this.touch();
      const leftMs = this.#activeAtMs + limitMs - runtime.monotonicMs();
      if (leftMs > 0) this.#timer = this.#scheduleCheck(leftMs);
      else onIdle();
    });
  }
}
