import type { PoolSlots, SlotWaiter, Successor } from '../session/connection.ts';

/**
 * Limits how many connections of a pool deduplication transactions hold at once. If they held all of them, handlers that also use the
 * pool would wait for each other for ever.
 */
export class PoolLimiter implements PoolSlots {
  #limit = Number.POSITIVE_INFINITY;
  #running = 0;
  readonly #waiting: SlotWaiter[] = [];

  /** All stores on one pool share the limiter, and the lowest limit applies. */
  lowerTo(limit: number): void {
    this.#limit = Math.min(this.#limit, limit);
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** `undefined` if a slot was free. The wait has no timeout: the database is fine, and busy with other handlers. */
  take(successor: Successor | null): Promise<void> | undefined {
    if (this.#running >= this.#limit) return new Promise((admit) => this.#waiting.push({ successor, admit }));
    this.#running++;
    return undefined;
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
