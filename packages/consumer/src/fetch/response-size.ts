const smallestBytes = 64 * 1024;
const initialBytes = 1024 * 1024;
/** A larger response has left the CPU cache by the time it is decoded. */
const largestBytes = 2 * 1024 * 1024;
/** A response should take about this long to arrive: records wait for its end, and heartbeats may share the link. */
const transferMs = 1_000;
/** A longer throttle time means that responses are large for the quota, so that records would come in rare bursts. */
const longThrottleMs = 1_000;
/** The window over which Kafka measures a client's rate. */
const quotaWindowMs = 10_000;

/** The size of fetch responses from one broker, adapted to the link and to quotas. */
export class ResponseSize {
  #bytes = initialBytes;
  #growsFromMs = Number.NEGATIVE_INFINITY;

  get bytes(): number {
    return this.#bytes;
  }

  /** `tookMs` counts from the response's first byte, so that latency and the broker's wait do not look like a slow link. */
  received(bytes: number, tookMs: number, nowMs: number): void {
    if (tookMs > transferMs) this.#set(Math.min(this.#bytes, (bytes * transferMs) / tookMs));
    else if (bytes >= this.#bytes / 4 && 2 * tookMs <= transferMs && nowMs >= this.#growsFromMs)
      this.#set(2 * this.#bytes);
  }

  throttled(throttleMs: number, nowMs: number): void {
    if (throttleMs <= longThrottleMs) return;
    this.#set(this.#bytes / 2);
    this.#growsFromMs = nowMs + throttleMs + quotaWindowMs;
  }

  /** A transport that reports no progress shows a slow link only by timeouts. */
  timedOut(nowMs: number): void {
    this.#set(this.#bytes / 4);
    this.#growsFromMs = nowMs + quotaWindowMs;
  }

  #set(bytes: number): void {
    this.#bytes = Math.min(largestBytes, Math.max(smallestBytes, Math.floor(bytes)));
  }
}
