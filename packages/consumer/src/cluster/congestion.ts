import type { Runtime } from '@sendonce/foundation';

/** Brokers take different times to respond, so only a request that is this much later shows that an earlier one was overtaken. */
const clearlyLaterMs = 1_000;

const congestions = new WeakMap<Runtime, Congestion>();

/**
 * What fetch responses have shown about queues on the way from the brokers. All consumers of a process share it, since one's backlog can
 * fill the link of an idle one. For the same reason, one broker's responses may explain the silence of another.
 */
export class Congestion {
  /** By broker ID: when late bytes last arrived, and when the newest fetch whose response has begun was made. */
  readonly #brokers = new Map<number, { lateAtMs: number; servedUpToMs: number }>();

  static of(runtime: Runtime): Congestion {
    if (!congestions.has(runtime)) congestions.set(runtime, new Congestion());
    return congestions.get(runtime)!;
  }

  /** Notes that a part of the response to a fetch of `sentAtMs` has arrived. */
  arrived(brokerId: number, sentAtMs: number, isLate: boolean, nowMs: number): void {
    if (!this.#brokers.has(brokerId))
      this.#brokers.set(brokerId, { lateAtMs: Number.NEGATIVE_INFINITY, servedUpToMs: sentAtMs });
    const broker = this.#brokers.get(brokerId)!;
    broker.servedUpToMs = Math.max(broker.servedUpToMs, sentAtMs);
    if (isLate) broker.lateAtMs = nowMs;
  }

  /**
   * Whether the response to a request of `sentAtMs` may be queued behind fetch responses: a broker's bytes have been late since the link
   * was last clear, and no fetch from that broker has overtaken the request.
   */
  mayDelay(sentAtMs: number, clearAtMs: number): boolean {
    return this.#brokers
      .values()
      .some(({ lateAtMs, servedUpToMs }) => lateAtMs > clearAtMs && servedUpToMs <= sentAtMs + clearlyLaterMs);
  }
}
