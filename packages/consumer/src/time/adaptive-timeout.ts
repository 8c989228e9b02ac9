const shortestMs = 3_000;
const longestMs = 30_000;
const growth = 2;
const shrink = 0.9;

/**
 * A request timeout that adapts to the broker. It starts short, so that a lost response or a frozen
 * broker costs little. A slow or distant broker gets twice its last response time, so that the same
 * request does not time out repeatedly.
 */
export class AdaptiveTimeout {
  #ms = shortestMs;
  /** Timeouts since the last response. */
  #missing = 0;

  get ms(): number {
    return this.#ms;
  }

  succeeded(afterMs: number): void {
    // The first response after timeouts shows whether they were lost responses or a slow broker.
    const learnedMs = this.#missing > 0 ? 0 : shrink * this.#ms;
    this.#ms = Math.min(longestMs, Math.max(shortestMs, growth * afterMs, learnedMs));
    this.#missing = 0;
  }

  /** A failure before the timeout says nothing about the broker's speed. */
  failed(afterMs: number): void {
    if (afterMs < this.#ms) return;
    // One response may simply be lost. A second timeout suggests that the broker needs more time.
    if (++this.#missing > 1) this.#ms = Math.min(longestMs, growth * this.#ms);
  }
}
