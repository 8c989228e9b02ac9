import { randomUUID } from 'node:crypto';
import type { Runtime } from '@sendonce/kafka-protocol/common';
import type { OutboxTable } from '../postgres/table.ts';

const renewalsPerLease = 3;
const standbyPollMs = 500;
/** Reading the lease first adds a round trip to a takeover, so a relay does that only while the database responds within this time. */
const maxLookMs = 50;
const pollsPerOffer = 3;
/** A term covers at least this many of a slow database's responses, but that makes it no longer than `longestSlowTermMs`. */
const responsesPerTerm = 3;
const longestSlowTermMs = 90_000;

/** Elects the one active relay of a table. The lease only avoids duplicates: order holds even if two relays believe that they have it. */
export class Lease {
  readonly holder: string = randomUUID();
  readonly #table: OutboxTable;
  readonly #leaseMs: number;
  readonly #runtime: Runtime;
  #renewedAtMs = Number.NEGATIVE_INFINITY;
  /** How long the latest renewal lasts. */
  #termMs = 0;
  /** How long the last two requests took. A single slow one may have been an outage, or a pause of this process. */
  #tookMs = [0, 0];
  #takenAtMs = 0;
  /** Whether this relay is on standby, and so reads the lease before it tries to take it. Only the read can be prepared. */
  #looksFirst = false;
  #offeredUntilMs = Number.NEGATIVE_INFINITY;

  constructor(table: OutboxTable, leaseMs: number, runtime: Runtime) {
    this.#table = table;
    this.#leaseMs = leaseMs;
    this.#runtime = runtime;
  }

  get pollMs(): number {
    return Math.min(standbyPollMs, this.#leaseMs / renewalsPerLease);
  }

  /** Whether this relay has held the lease for at least `leaseMs` without a break. */
  get isPastFirstTerm(): boolean {
    return this.isHeld() && this.#runtime.monotonicMs() - this.#takenAtMs >= this.#leaseMs;
  }

  /**
   * Whether this relay holds the lease. The relay counts the lease's time from before it sent the renewal, so it considers the lease
   * expired before the database does.
   */
  isHeld(nowMs = this.#runtime.monotonicMs()): boolean {
    return nowMs - this.#renewedAtMs < this.#termMs;
  }

  /** Takes the lease if it is free, or renews it if that is due. A slow database gets a longer term, or each would be over on arrival. */
  async keep(): Promise<void> {
    const calledAtMs = this.#runtime.monotonicMs();
    if (calledAtMs - this.#renewedAtMs < this.#leaseMs / renewalsPerLease || calledAtMs < this.#offeredUntilMs) return;
    if (this.#looksFirst) {
      this.#looksFirst = false;
      const isTaken = await this.#table.isLeaseTaken(this.holder);
      this.#noteResponse(calledAtMs, isTaken);
      if (isTaken) return;
    }
    const nowMs = this.#runtime.monotonicMs();
    if (!this.isHeld(nowMs)) this.#takenAtMs = nowMs;
    const slowTermMs = Math.min(longestSlowTermMs, Math.ceil(responsesPerTerm * Math.min(...this.#tookMs)));
    const termMs = Math.max(this.#leaseMs, slowTermMs);
    // The database may replace a long term by this one before its response arrives.
    this.#termMs = Math.min(this.#termMs, nowMs - this.#renewedAtMs + termMs);
    const isGranted = await this.#table.lease(this.holder, termMs);
    this.#noteResponse(nowMs, !isGranted);
    this.#termMs = termMs;
    if (isGranted) this.#renewedAtMs = nowMs;
    else this.lost();
  }

  #noteResponse(sentAtMs: number, isTaken: boolean): void {
    const tookMs = this.#runtime.monotonicMs() - sentAtMs;
    this.#tookMs = [this.#tookMs[1]!, tookMs];
    this.#looksFirst = isTaken && tookMs < maxLookMs;
  }

  /** Releases the lease, and leaves it free for long enough that any other relay can take it. */
  async offer(): Promise<void> {
    await this.release();
    this.#offeredUntilMs = this.#runtime.monotonicMs() + pollsPerOffer * this.pollMs;
  }

  lost(): void {
    this.#renewedAtMs = Number.NEGATIVE_INFINITY;
  }

  async release(): Promise<void> {
    this.lost();
    await this.#table.release(this.holder);
  }
}
