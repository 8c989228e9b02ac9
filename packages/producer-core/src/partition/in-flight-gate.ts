// The gate also closes when the newest acknowledged timestamp is half of `producerIdExpirationMs` old.

/**
 * How long the gate stays open after an acknowledgement. A broker that is replaced while nothing is in flight goes unnoticed, and
 * its successor knows only producers whose records are still in the log. No retention is this short.
 */
const staysOpenMs = 1_000;

// See rule C7.
/**
 * A partition may have several batches in flight only to a broker that certainly has its producer state. Any other
 * accepts any sequence number, and so could write the second batch without the first.
 */
export class InFlightGate {
  #brokerId = -1;
  #closesAtMs = Number.NEGATIVE_INFINITY;

  /** The broker has acknowledged a batch, and remembers the producer until then. */
  openTo(brokerId: number, nowMs: number, rememberedUntilMs: number): void {
    this.#brokerId = brokerId;
    this.#closesAtMs = Math.min(rememberedUntilMs, nowMs + staysOpenMs);
  }

  close(): void {
    this.#brokerId = -1;
  }

  isOpenTo(brokerId: number, nowMs: number): boolean {
    return this.#brokerId === brokerId && nowMs < this.#closesAtMs;
  }
}
