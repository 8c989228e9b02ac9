/**
 * A coordinator confirms a transaction's end before it has written the markers. The next transaction's first request is refused until then,
 * and repeated only after `markersPauseMs`: by the producer in version 1 of the protocol, and by the partition's leader in version 2. The
 * markers take a millisecond or two, so asking the coordinator for their state is much faster.
 */

import { type Runtime, within } from '@sendonce/foundation';
import { markersPauseMs } from '../protocol/reply-table.ts';

/** A timer takes at least a millisecond, which is longer than a near coordinator's response. So the first requests follow each other at once. */
const requestsWithoutPause = 3;
/** How long a coordinator is left alone after it has not said the state, as none does before Kafka 3.0. */
const unaskedMs = 300_000;

/** Lets a transaction begin as soon as the previous one's markers are written. It only saves time, and decides nothing. */
export class MarkerWait {
  readonly #runtime: Runtime;
  readonly #readState: () => Promise<string | null>;
  #untilMs = Number.NEGATIVE_INFINITY;
  #asksFromMs = Number.NEGATIVE_INFINITY;

  /** `readState` resolves with the coordinator's state of the transactional ID, or with `null` if it has not said. It never rejects. */
  constructor(runtime: Runtime, readState: () => Promise<string | null>) {
    this.#runtime = runtime;
    this.#readState = readState;
  }

  /** Notes that the coordinator has confirmed an EndTxn request, which took `tookMs`. */
  ended(tookMs: number): void {
    // A distant coordinator writes the markers while the next request is on its way.
    const isNear = tookMs < markersPauseMs / 2;
    this.#untilMs = isNear ? this.#runtime.monotonicMs() + markersPauseMs : Number.NEGATIVE_INFINITY;
  }

  /** Resolves when the markers are written, and at the latest `markersPauseMs` after the transaction's end. */
  async wait(): Promise<void> {
    const nowMs = this.#runtime.monotonicMs();
    const untilMs = this.#untilMs;
    this.#untilMs = Number.NEGATIVE_INFINITY;
    if (nowMs < untilMs && nowMs >= this.#asksFromMs) await within(untilMs - nowMs, this.#ask(untilMs), this.#runtime);
  }

  async #ask(untilMs: number): Promise<void> {
    const runtime = this.#runtime;
    for (let requests = 1; runtime.monotonicMs() < untilMs; requests++) {
      // No second wait may ask while this request has no response.
      this.#asksFromMs = runtime.monotonicMs() + unaskedMs;
      const state = await this.#readState();
      if (state === null) return;
      this.#asksFromMs = Number.NEGATIVE_INFINITY;
      if (!state.startsWith('Prepare')) return;
      if (requests >= requestsWithoutPause) await new Promise<void>((resolve) => runtime.schedule(1, resolve));
    }
  }
}
