/**
 * A handler without a transaction derives its events' keys from its claim, by their content and their order. Each `publish` or
 * `sendonce.transaction` keeps that claim in one of these, because its keys could otherwise differ from a retry's in two ways:
 *
 * - The handler may fail, and drop its claim, while the work waits for a codec or a connection.
 * - A transaction that runs again after a deadlock would count the events that it has rolled back.
 */
import type { Claim } from '@sendonce/postgres';

export class RetainedClaim implements Claim {
  readonly hasTransaction = false;
  readonly callRecords = null;
  readonly headers: Claim['headers'];
  /** Whether the work was started in `outside`, or in a call's function. */
  readonly isOutside: boolean;
  readonly #claim: Claim;
  /** The idempotency keys derived so far for each handled event and kind of published content, and how many of them the current run has used. */
  readonly #series = new Map<string, { readonly keys: (string | null)[]; used: number }>();

  constructor(claim: Claim, isOutside: boolean) {
    this.isOutside = isOutside;
    this.#claim = claim;
    this.headers = claim.headers;
  }

  get eventKey(): string {
    return this.#claim.eventKey;
  }

  /** Prepares for a rerun of the transaction's function, as after a deadlock. Its events get the same idempotency keys as the earlier run's. */
  restart(): void {
    for (const series of this.#series.values()) series.used = 0;
  }

  nextKey(message: { readonly offset?: bigint } | undefined, subject: string): string | null {
    const name = `${message?.offset} ${subject}`;
    const series = this.#series.get(name) ?? { keys: [], used: 0 };
    this.#series.set(name, series);
    if (series.used === series.keys.length) series.keys.push(this.#claim.nextKey(message, subject));
    return series.keys[series.used++] ?? null;
  }

  causeOf(message: object | undefined): string | null {
    return this.#claim.causeOf(message);
  }

  isHandling(topic: string, idempotencyKey: string | Uint8Array): boolean {
    return this.#claim.isHandling(topic, idempotencyKey);
  }

  callKey(name: string): string {
    return this.#claim.callKey(name);
  }
}
