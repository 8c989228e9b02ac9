/** Stands for no limit in a script, whose numbers are doubles. */
const neverMs = Number.MAX_SAFE_INTEGER;

/**
 * An upper bound on Redis's time, from its earlier responses and our monotonic clock. Another
 * consumer's lease has expired only when both clocks agree: otherwise a forward jump, or a failover
 * to a replica with a fast clock, would expire all leases at once.
 *
 * A clock that stays ahead is trusted after one to two `windowMs`. A backward jump, like the first
 * response, is trusted at once.
 */
export class ServerClock {
  /** The smallest lead of Redis's clock over ours, in this window and the previous one. */
  #aheadMs = Number.POSITIVE_INFINITY;
  #aheadBeforeMs = Number.POSITIVE_INFINITY;
  #windowFromMs = Number.NEGATIVE_INFINITY;

  /** Records Redis's time `serverMs`, from a request sent at `sentMs` by our clock. */
  observe(serverMs: number, sentMs: number, windowMs: number): void {
    if (sentMs - this.#windowFromMs >= windowMs) {
      this.#aheadBeforeMs = this.#aheadMs;
      this.#aheadMs = Number.POSITIVE_INFINITY;
      this.#windowFromMs = sentMs;
    }
    this.#aheadMs = Math.min(this.#aheadMs, serverMs - sentMs);
  }

  latestMs(nowMs: number): number {
    return Math.min(nowMs + Math.min(this.#aheadMs, this.#aheadBeforeMs), neverMs);
  }
}
