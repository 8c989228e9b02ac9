const shortestMs = 3_000;
const growth = 2;
const shrink = 0.9;

/**
 * How long a response may be overdue before the connection is probed. The timeout adapts to twice the last response
 * time and doubles whenever a connection is dropped, so that a slow broker is not flooded with retries.
 */
export class AdaptiveTimeout {
  #ms = shortestMs;
  #isUnproven = false;

  get ms(): number {
    return this.#ms;
  }

  /** Records a response that arrived after `silenceMs`. */
  onResponse(silenceMs: number): void {
    // The first response after a drop shows the broker's real latency, so it discards the backoff.
    const learned = this.#isUnproven ? 0 : this.#ms * shrink;
    this.#ms = Math.max(shortestMs, growth * silenceMs, learned);
    this.#isUnproven = false;
  }

  /** Backs off after a connection was dropped. */
  backOff(): void {
    this.#ms *= growth;
    this.#isUnproven = true;
  }
}
