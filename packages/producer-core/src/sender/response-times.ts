/** Caps the estimate, so that stale measurements cannot cause long waits. */
const longestBacklogMs = 1_000;
/** The weight of one sample in the moving average. */
const weight = 1 / 8;
/** How fast the minimum decays, since the network latency may have grown. */
const quickestWeight = 1 / 1_024;
/**
 * The backlog is estimated as this multiple of the average excess latency, since most responses arrive within twice that
 * average.
 */
const margin = 2;

/**
 * Estimates a broker's backlog as its average response time minus its minimum. Both include the round trip and the base cost of a
 * request.
 */
export class ResponseTimes {
  #quickestMs = Number.POSITIVE_INFINITY;
  #usualMs = Number.POSITIVE_INFINITY;

  record(tookMs: number): void {
    if (this.#usualMs === Number.POSITIVE_INFINITY) this.#usualMs = tookMs;
    else this.#usualMs += (tookMs - this.#usualMs) * weight;
    if (tookMs < this.#quickestMs) this.#quickestMs = tookMs;
    else this.#quickestMs += (tookMs - this.#quickestMs) * quickestWeight;
  }

  /** The average response time. Infinite before the first response. */
  get usualMs(): number {
    return this.#usualMs;
  }

  /** How long the broker is likely to stay busy. 0 before the first response. */
  get backlogMs(): number {
    if (this.#usualMs === Number.POSITIVE_INFINITY) return 0;
    return Math.min(longestBacklogMs, Math.max(0, margin * (this.#usualMs - this.#quickestMs)));
  }
}
