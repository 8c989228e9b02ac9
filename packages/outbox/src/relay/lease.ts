import { randomUUID } from 'node:crypto';
import type { Runtime } from '@sendonce/kafka-protocol/common';
import type { OutboxTable } from '../postgres/table.ts';

const renewalsPerLease = 3;
const standbyPollMs = 500;
const pollsPerOffer = 3;

/** Elects the one active relay of a table. The lease only avoids duplicates: order holds even if two relays believe that they have it. */
export class Lease {
  readonly holder: string = randomUUID();
  readonly #table: OutboxTable;
  readonly #leaseMs: number;
  readonly #runtime: Runtime;
  #renewedAtMs = Number.NEGATIVE_INFINITY;
  #takenAtMs = 0;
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
    return nowMs - this.#renewedAtMs < this.#leaseMs;
  }

  /** Takes the lease if it is free, or renews it if that is due. */
  async keep(): Promise<void> {
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs - this.#renewedAtMs < this.#leaseMs / renewalsPerLease || nowMs < this.#offeredUntilMs) return;
    if (!this.isHeld(nowMs)) this.#takenAtMs = nowMs;
    if (await this.#table.lease(this.holder, this.#leaseMs)) this.#renewedAtMs = nowMs;
    else this.lost();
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
