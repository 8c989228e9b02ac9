/** Kafka measures a client's rate over about this long, so this much may come in one burst. */
const windowSeconds = 10;

/** One broker's `consumer_byte_rate`, for each client ID. */
export class FetchQuota {
  readonly #bytesPerSecond: number;
  /** When each client's recorded bytes are paid off at the allowed rate. */
  readonly #paidAtMs = new Map<string, number>();

  constructor(bytesPerSecond: number) {
    this.#bytesPerSecond = bytesPerSecond;
  }

  /** The most that a response may hold: a larger one could never be sent. */
  get windowBytes(): number {
    return this.#bytesPerSecond * windowSeconds;
  }

  /** Records a response and returns 0, or returns the throttle time if the response has to be withheld. */
  throttleMs(clientId: string, bytes: number, nowMs: number): number {
    if (bytes === 0 || this.#bytesPerSecond === Number.POSITIVE_INFINITY) return 0;
    for (const [id, paidAtMs] of this.#paidAtMs) if (paidAtMs <= nowMs) this.#paidAtMs.delete(id);
    const owedMs = (this.#paidAtMs.get(clientId) ?? nowMs) - nowMs;
    const costMs = (1_000 * bytes) / this.#bytesPerSecond;
    const excessMs = Math.min(owedMs, owedMs + costMs - 1_000 * windowSeconds);
    if (excessMs > 0) return Math.ceil(excessMs);
    this.#paidAtMs.set(clientId, nowMs + owedMs + costMs);
    return 0;
  }
}
