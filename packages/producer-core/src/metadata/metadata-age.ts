// A record key's partition depends on the number of partitions. An idle producer requests no metadata, so after a pause it would place the
// first records by the old number and the next ones by the new, and a record key's later record could overtake its earlier one.
//
// So such a record is placed only by metadata that was requested less than `metadataMaxAgeMs` before its call. Otherwise it waits. The
// age counts from the request, since a response can be held up, and until the call, so that the next response suffices however slow it is.

/** How old a topic's metadata is, and when to refresh it so that no record has to wait. */
export class MetadataAge {
  readonly #maxAgeMs: number;
  #requestedAtMs = Number.NEGATIVE_INFINITY;
  #refreshAtMs = Number.POSITIVE_INFINITY;

  constructor(maxAgeMs: number) {
    this.#maxAgeMs = maxAgeMs;
  }

  /** Notes a usable response. Half of its lifetime is left for the next refresh, which by default outlasts `deliveryTimeoutMs`. */
  refreshed(requestedAtMs: number): void {
    this.#requestedAtMs = requestedAtMs;
    this.#refreshAtMs = requestedAtMs + this.#maxAgeMs / 2;
  }

  isOutdatedAt(calledAtMs: number): boolean {
    return calledAtMs - this.#requestedAtMs >= this.#maxAgeMs;
  }

  /** Whether to refresh now. If that refresh brings nothing, another is due after a twentieth of the lifetime. */
  takeRefresh(nowMs: number): boolean {
    if (nowMs < this.#refreshAtMs) return false;
    this.#refreshAtMs = nowMs + this.#maxAgeMs / 20;
    return true;
  }
}
