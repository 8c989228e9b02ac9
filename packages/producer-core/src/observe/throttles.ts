import { longestThrottleMs } from '@sendonce/foundation';
import type { DeferredCallbacks } from './deferred-callbacks.ts';
import type { Observer } from './observer.ts';

const warnEveryMs = 60_000;
/** Under a steady quota, health does not flip between one throttled response and the next. */
const lingersMs = 5_000;
const advice = 'Raise producer_byte_rate or request_percentage for its user or client ID, or send less.';

/** Tracks the pauses that brokers announce to enforce a quota (KIP-219). Such a pause is not an outage. */
export class Throttles {
  readonly #observer: Observer;
  readonly #deferred: DeferredCallbacks;
  /** When each broker's latest pause ends. */
  readonly #untilMs = new Map<number, number>();
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(observer: Observer, deferred: DeferredCallbacks) {
    this.#observer = observer;
    this.#deferred = deferred;
  }

  announced(brokerId: number, throttleMs: number, nowMs: number): void {
    this.#untilMs.set(brokerId, nowMs + Math.min(throttleMs, longestThrottleMs));
    this.#deferred.add(() => this.#observer.event({ type: 'throttled', brokerId, throttleMs }));
    if (nowMs - this.#warnedAtMs < warnEveryMs) return;
    this.#warnedAtMs = nowMs;
    const message = `Broker ${brokerId} throttles this producer for ${throttleMs} ms because it exceeds a quota. ${advice}`;
    this.#deferred.add(() => this.#observer.warn(message, 'SENDONCE_THROTTLED'));
  }

  untilMs(brokerId: number): number {
    return this.#untilMs.get(brokerId) ?? Number.NEGATIVE_INFINITY;
  }

  /** A sentence that names the quota, or `null` if no broker throttles the producer. */
  describe(nowMs: number): string | null {
    for (const [brokerId, untilMs] of this.#untilMs) {
      if (nowMs < untilMs + lingersMs)
        return `Broker ${brokerId} throttles this producer to enforce a quota. ${advice}`;
    }
    return null;
  }
}
