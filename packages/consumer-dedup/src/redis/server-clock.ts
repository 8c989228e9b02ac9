/** Stands for an unknown upper bound on Redis's time. It replaces `Infinity` in the arguments of Lua scripts, whose numbers are doubles. */
const neverMs = Number.MAX_SAFE_INTEGER;

/**
 * Estimates the latest time that Redis's clock should show, from its earlier responses and our monotonic clock. A claim treats another
 * consumer's lease as expired only if it has expired both by Redis's clock and by this estimate. Otherwise a forward jump of Redis's clock,
 * or a failover to a replica with a fast clock, would expire all leases at once.
 *
 * The first response sets the estimate, and a backward jump of Redis's clock lowers it at once. A forward jump raises the estimate only
 * after the jump has lasted for one to two `windowMs`.
 *
 * @limit Redis: If Redis's clock jumps ahead, idempotency keys expire early, and nothing detects it. A newly started consumer may also
 * take over a live lease, and a lease that is abandoned just after the jump can last twice as long. If the clock jumps back, an abandoned
 * lease expires at most `leaseMs` after a consumer next tries to claim its event. Slew the clock instead of stepping it.
 */
export class ServerClock {
  /** The smallest lead of Redis's clock over ours in the current time window. `#aheadBeforeMs` is the same for the previous window. */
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
