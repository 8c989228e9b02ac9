const shortestMs = 3_000;
const longestMs = 30_000;
const growth = 2;
const shrink = 0.9;

/**
 * How long a broker's answer is waited for. One that got lost, or a broker that is frozen, should cost a moment and not half a minute. One that
 * is slow, or far away, gets twice what it last needed, so that it isn't asked for the same again and again.
 */
export class AdaptiveTimeout {
  #ms = shortestMs;
  /** Answers that did not come in time, since the last one that came. */
  #missing = 0;

  get ms(): number {
    return this.#ms;
  }

  succeeded(afterMs: number): void {
    // The first answer after some that did not come tells whether they were lost, or the broker is slow.
    const learnedMs = this.#missing > 0 ? 0 : shrink * this.#ms;
    this.#ms = Math.min(longestMs, Math.max(shortestMs, growth * afterMs, learnedMs));
    this.#missing = 0;
  }

  /** One that was refused at once says nothing of how slow a broker is. */
  failed(afterMs: number): void {
    if (afterMs < this.#ms) return;
    // A single answer gets lost now and then. When the next one doesn't come, either, the broker may need more time.
    if (++this.#missing > 1) this.#ms = Math.min(longestMs, growth * this.#ms);
  }
}
