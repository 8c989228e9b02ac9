// The in-flight gate limits a partition to one batch in flight until its leader has acknowledged one (rule C7).
//
// A broker that has no state for a producer accepts any sequence number from it. Suppose that A (0 to 2) and B (3 and
// 4) are sent together, and A is refused with NOT_ENOUGH_REPLICAS. The broker may store B as the producer's first
// batch, and A can then never be stored before it. Once the broker has stored a batch, it checks every later one.
//
// So an acknowledgement opens the gate, to that broker only. The gate closes with a new leader, epoch or transaction,
// after a second without an acknowledgement, and when the newest acknowledged timestamp is half of
// `producerIdExpirationMs` old.

/**
 * How long the gate stays open after an acknowledgement. A broker that is replaced while nothing is in flight goes
 * unnoticed, and its successor knows only producers whose records are still in the log. No retention is this short.
 */
const staysOpenMs = 1_000;

/** Tracks which broker certainly has a partition's producer state, and until when. */
export class InFlightGate {
  #brokerId = -1;
  #closesAtMs = Number.NEGATIVE_INFINITY;

  /** The broker has acknowledged a batch, and remembers the producer until `rememberedUntilMs`. */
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
