const shortestMs = 3_000;
const growth = 2;
const shrink = 0.9;

/**
 * A timeout that adapts to the broker. It starts short, so that a lost response or a frozen broker costs little. A slow or distant
 * broker gets twice its last response time, so that it is not flooded with retries.
 */
export class AdaptiveTimeout {
  readonly #longestMs: number;
  #ms = shortestMs;
  /** Since the last response. */
  #hasTimedOut = false;
  /** Whether a backoff since the last response has granted more than the usual growth. */
  #isExtended = false;

  constructor(longestMs = 30_000) {
    this.#longestMs = longestMs;
  }

  get ms(): number {
    return this.#ms;
  }

  succeeded(afterMs: number): void {
    // The first response after timeouts shows whether they were lost responses or a slow broker.
    const learnedMs = this.#hasTimedOut ? 0 : shrink * this.#ms;
    this.#ms = Math.min(this.#longestMs, Math.max(shortestMs, growth * afterMs, learnedMs));
    this.#hasTimedOut = false;
    this.#isExtended = false;
  }

  /** A failure before the timeout says nothing about the broker's speed. */
  failed(afterMs: number): void {
    if (afterMs < this.#ms) return;
    // One response may simply be lost. A second timeout suggests that the broker needs more time.
    if (this.#hasTimedOut) this.backOff();
    this.#hasTimedOut = true;
  }

  /** Notes that a request got no response in its whole timeout. Extra time has not helped then, and quick retries make up for it. */
  exhausted(): void {
    if (this.#isExtended) this.#ms = shortestMs;
    this.#isExtended = false;
  }

  backOff(atLeastMs = 0): void {
    this.#isExtended ||= atLeastMs > growth * this.#ms;
    this.#ms = Math.min(this.#longestMs, Math.max(atLeastMs, growth * this.#ms));
    this.#hasTimedOut = true;
  }
}
