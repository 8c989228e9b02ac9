const smallestBytes = 64 * 1024;
const initialBytes = 1024 * 1024;
/** The largest response size to request. A larger response would have left the CPU cache by the time it is decoded. */
export const largestResponseBytes: number = 2 * 1024 * 1024;
/** The target time for a response to arrive. No record is handled before its response is complete, and heartbeats may share the link. */
export const transferMs = 1_000;
/**
 * A throttle time above this shows that responses are too large for the quota, so that records would arrive in rare bursts. The response
 * size is then halved.
 */
const longThrottleMs = 1_000;
/** The window over which Kafka measures a client's rate. */
export const quotaWindowMs = 10_000;

/** Adapts the size of one broker's fetch responses to the speed of the link and to quotas. */
export class ResponseSize {
  #bytes = initialBytes;
  #growsFromMs = Number.NEGATIVE_INFINITY;

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Adapts the size after a response. `tookMs` counts from its first byte, so that latency and long polling do not look like a slow link.
   */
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

  /** Shrinks the size after a timeout, which is the only sign of a slow link if the transport does not report progress. */
  timedOut(nowMs: number): void {
    this.#set(this.#bytes / 4);
    this.#growsFromMs = nowMs + quotaWindowMs;
  }

  /** Starts again from the smallest size, because the link has slowed down by an unknown factor. */
  slowed(): void {
    this.#set(smallestBytes);
  }

  #set(bytes: number): void {
    this.#bytes = Math.min(largestResponseBytes, Math.max(smallestBytes, Math.floor(bytes)));
  }
}
