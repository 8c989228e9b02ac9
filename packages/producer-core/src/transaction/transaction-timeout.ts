import { type Runtime, withoutPauses } from '@sendonce/foundation';
import type { ResolvedOptions } from '../options.ts';

// A transaction takes several round trips in sequence, so slow brokers can use up the default timeout every time. A longer default is no
// remedy, since the open transaction of a killed process blocks read_committed consumers until it times out. So the default is extended
// only while the producer sees slow responses. It does not wait for a transaction to expire, because brokers before Kafka 4.0 then fence
// the producer permanently.

const minuteMs = 60_000;
/** A faster response does not extend the timeout. This is above the three seconds that a lost response costs. */
const slowMs = 4_000;
/** A dead-letter replay that must open its connections takes about 20 round trips in one transaction. */
const roundTrips = 30;
/** How many of the latest response times count. */
const remembered = 8;
/** The default of the brokers' `transaction.max.timeout.ms`. */
const longestMs = 900_000;

/** Decides which transaction timeout the producer asks its coordinator for. */
export class TransactionTimeout {
  readonly #shortestMs: number;
  readonly #clock: Runtime;
  readonly #responseTimesMs: number[] = [];
  #longestMs: number;
  #isTiming = false;

  constructor({ transactionTimeoutMs, extendsTransactionTimeout, runtime }: ResolvedOptions) {
    this.#shortestMs = transactionTimeoutMs;
    this.#longestMs = extendsTransactionTimeout ? longestMs : transactionTimeoutMs;
    this.#clock = withoutPauses(runtime);
  }

  /** The timeout that the next transaction should have. It moves in whole minutes, because each change costs a new epoch. */
  get wantedMs(): number {
    // The slowest response is left out, since a single stall does not make a broker slow.
    const [, responseMs = 0] = this.#responseTimesMs.toSorted((a, b) => b - a);
    if (responseMs < slowMs) return this.#shortestMs;
    return Math.min(this.#longestMs, minuteMs * Math.ceil((roundTrips * responseMs) / minuteMs));
  }

  /** Notes that the brokers do not allow this timeout. Returns whether a shorter one is left to try. */
  refused(timeoutMs: number): boolean {
    this.#longestMs = Math.max(this.#shortestMs, timeoutMs - minuteMs);
    return timeoutMs > this.#shortestMs;
  }

  /** Measures a request that has just been sent. Only one is measured at a time, so that a stall of concurrent requests counts once. */
  measure(response: Promise<unknown>): void {
    if (this.#isTiming || this.#longestMs === this.#shortestMs) return;
    this.#isTiming = true;
    // The clock leaves out the pauses of this process only while one of its timers is set.
    const timer = this.#clock.schedule(longestMs / roundTrips, () => {});
    const sentAtMs = this.#clock.monotonicMs();
    const end = (): void => {
      this.#clock.cancel(timer);
      this.#isTiming = false;
    };
    response.then(() => {
      if (this.#responseTimesMs.push(this.#clock.monotonicMs() - sentAtMs) > remembered) this.#responseTimesMs.shift();
      end();
    }, end);
  }
}
