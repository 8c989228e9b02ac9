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
  #hasTimedOut = false;

  constructor(longestMs = 30_000) {
    this.#longestMs = longestMs;
  }

  get ms(): number {
    return this.#ms;
  }

  /** Whether a request has timed out since the last response. */
  get hasTimedOut(): boolean {
    return this.#hasTimedOut;
  }

  succeeded(afterMs: number): void {
    // The first response after timeouts shows whether they were lost responses or a slow broker.
    const learnedMs = this.#hasTimedOut ? 0 : shrink * this.#ms;
    this.#ms = Math.min(this.#longestMs, Math.max(shortestMs, growth * afterMs, learnedMs));
    this.#hasTimedOut = false;
  }

  /** A failure before the timeout says nothing about the broker's speed. */
  failed(afterMs: number): void {
    if (afterMs < this.#ms) return;
    // One response may simply be lost. A second timeout suggests that the broker needs more time.
    if (this.#hasTimedOut) this.backOff();
    this.#hasTimedOut = true;
  }

  backOff(atLeastMs = 0): void {
    this.#ms = Math.min(this.#longestMs, Math.max(atLeastMs, growth * this.#ms));
    this.#hasTimedOut = true;
  }
}
