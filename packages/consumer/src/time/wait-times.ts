import type { Runtime } from '@sendonce/foundation';
import type { NotYetError } from '../model/not-yet-error.ts';
import { backoffMs, retryBackoff } from './backoff.ts';

/** A waiting event's handler runs at least this often. That renews the records of its calls, and follows changes of the clock. */
const longestSleepMs = 3_600_000;
/** The longest backoff of a handler that keeps naming a time that has passed. */
const longestBackoffMs = 5_000;

export interface WaitTime {
  /** When the event is due, in milliseconds since 1970. */
  readonly untilMs: number;
  /** The time until its handler runs again. */
  readonly sleepMs: number;
}

/** Turns one event's successive `NotYetError`s into times. */
export class WaitTimes {
  /** How many times in a row the handler has asked for next to no wait. Such requests get a backoff, or the handler would spin. */
  #tooShort = 0;

  next(error: NotYetError, runtime: Runtime): WaitTime {
    const nowMs = runtime.wallClockMs();
    const askedMs = error.dueAtMs(nowMs) - nowMs;
    this.#tooShort = askedMs < retryBackoff.firstMs ? this.#tooShort + 1 : 0;
    const waitMs = Math.max(askedMs, this.#tooShort && backoffMs(this.#tooShort, longestBackoffMs, runtime));
    return { untilMs: Math.round(nowMs + waitMs), sleepMs: Math.min(waitMs, longestSleepMs) };
  }
}
