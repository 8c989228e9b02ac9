const firstLimitMs = 2_000;
const longestLimitMs = 60_000;

/** Decides when a partition has stalled. The limit doubles after each stall, so that a slow handler does not cost a fetch per message. */
export class StallTimer {
  #limitMs = firstLimitMs;
  #position = -1;
  #sinceMs = 0;
  #hasExpired = false;

  /** True once per limit while the position stays the same. */
  expires(position: number, nowMs: number): boolean {
    if (position !== this.#position) {
      if (this.#hasExpired) this.#limitMs = Math.min(longestLimitMs, 2 * this.#limitMs);
      this.#position = position;
      this.#hasExpired = false;
    } else if (nowMs - this.#sinceMs < this.#limitMs) return false;
    else this.#hasExpired = true;
    this.#sinceMs = nowMs;
    return this.#hasExpired;
  }
}
