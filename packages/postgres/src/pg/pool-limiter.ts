import type { PoolSlots, SlotWaiter, Successor } from '../session/connection.ts';
import { LongWaits } from './long-waits.ts';

/**
 * Limits how many of a pool's connections the handlers' transactions hold at once. If they held every connection, a handler that also
 * queries the pool would wait for ever, since those connections are freed only when handlers end.
 */
export class PoolLimiter implements PoolSlots {
  readonly waits: LongWaits = new LongWaits();
  #limit = Number.POSITIVE_INFINITY;
  #running = 0;
  readonly #waiting: SlotWaiter[] = [];

  /** Lowers the limit. All stores on one pool share its limiter, so the lowest of their limits applies. */
  lowerTo(limit: number): void {
    this.#limit = Math.min(this.#limit, limit);
  }

  get limit(): number {
    return this.#limit;
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /**
   * Takes a slot. Returns `undefined` if one was free, or else a promise that resolves when the caller gets one. The wait has no timeout,
   * because it is no sign of an outage: the pool is only busy with other handlers.
   */
  take(successor: Successor | null): Promise<void> | undefined {
    if (this.#running >= this.#limit) return this.#wait(successor);
    this.#running++;
    return undefined;
  }

  #wait(successor: Successor | null): Promise<void> {
    const endWait = this.waits.begin(this.#waiting.length, this.#limit);
    return new Promise((resolve) => {
      function admit(): void {
        endWait();
        resolve();
      }
      this.#waiting.push({ successor, admit });
    });
  }

  reserveNext(): SlotWaiter | null {
    return this.#running <= this.#limit && this.#waiting[0]?.successor ? this.#waiting.shift()! : null;
  }

  giveUp(): void {
    const next = this.#running > this.#limit ? undefined : this.#waiting.shift();
    if (next === undefined) this.#running--;
    else next.admit();
  }
}
