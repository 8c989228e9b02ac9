import { largestResponseBytes, quotaWindowMs, transferMs } from './response-size.ts';

/** The window of a near broker: two responses, so that one can be in transit while the other is handled. */
export const nearWindowBytes: number = 2 * largestResponseBytes;
/** Two responses keep a consumer busy for a round trip of this length. */
const nearRoundTripMs = 5;
/** What each further millisecond adds to the window. It is about what one core handles in that time, and more would only wait in memory. */
const bytesPerRoundTripMs = 512 * 1024;
/** A few bytes that arrive at once say little about the link, so a response vouches for at most this many times what was in flight. */
const growthMax = 32;
/** How long the window stays wide after a partition has run out of records. */
const demandLastsMs = 10_000;
/** A response that is still arriving after this time shows that the link has slowed down. */
export const slowedAfterMs: number = 2 * transferMs;

/**
 * Decides how many bytes of backlog may be in flight from one broker. That is the *window*.
 *
 * Two responses in each round trip leave a fast consumer idle if its broker is distant. But a wide window costs connections and memory, and
 * all of it has to cross the link, even one that has slowed down since. So it is only as wide as three things allow:
 *
 * - The demand: a partition with a backlog has lately run out of records, soon after it got them. A slow handler does not.
 * - The round trip: each connection's quickest one counts, because a busy process or broker lengthens the others.
 * - The link's speed: the whole window should arrive within `transferMs`, since a heartbeat's response may wait behind it.
 *
 * If the link slows down all the same, the requests of the wide window are withdrawn by resetting their connections. That discards what the
 * broker has yet to send, and the partitions are fetched again in small responses. A transport that cannot do that gets no wide window.
 * A tunnel may deliver those bytes all the same. `KeepAlive` then keeps the consumer in its group.
 */
export class FetchWindow {
  /** By the connection's name, so that a new connection replaces what its predecessor measured. */
  readonly #roundTripsMs = new Map<string, number>();
  #carriedBytes = 0;
  #starvedAtMs = Number.NEGATIVE_INFINITY;
  #widensFromMs = Number.NEGATIVE_INFINITY;

  /** The quickest round trip to the broker, or 0 if it is unknown. */
  get roundTripMs(): number {
    return this.#roundTripsMs.size === 0 ? 0 : Math.min(...this.#roundTripsMs.values());
  }

  /** Returns the window for responses of `responseBytes`. It is wide only while they have their largest size. */
  bytesAt(responseBytes: number, nowMs: number): number {
    if (responseBytes < largestResponseBytes || nowMs - this.#starvedAtMs > demandLastsMs) return 2 * responseBytes;
    const usefulBytes = nearWindowBytes + (this.roundTripMs - nearRoundTripMs) * bytesPerRoundTripMs;
    return Math.max(nearWindowBytes, Math.floor(Math.min(usefulBytes, this.#carriedBytes)));
  }

  /** Notes that a partition with a backlog has run out of records. */
  starved(nowMs: number): void {
    this.#starvedAtMs = nowMs;
  }

  measured(connection: string, roundTripMs: number): void {
    this.#roundTripsMs.set(connection, roundTripMs);
  }

  /**
   * Notes that `bytes` have crossed the link in `tookMs`, beyond the round trip. A quick response never narrows the window, since there may
   * have been little to send.
   */
  carried(bytes: number, tookMs: number, nowMs: number): void {
    if (nowMs < this.#widensFromMs) return;
    const carriedBytes = bytes * Math.min(growthMax, transferMs / Math.max(1, tookMs));
    if (carriedBytes > this.#carriedBytes || tookMs > transferMs) this.#carriedBytes = carriedBytes;
  }

  /** Keeps the window narrow for a while from `fromMs`, after a throttle time, a failure or a withdrawal. */
  narrow(fromMs: number): void {
    this.#carriedBytes = 0;
    this.#widensFromMs = Math.max(this.#widensFromMs, fromMs + quotaWindowMs);
  }
}
