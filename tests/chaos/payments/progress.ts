import { setTimeout as sleep } from 'node:timers/promises';
import type { Pool } from 'pg';

const pollMs = 250;
/** A slow machine only takes longer, so a wait lasts for as long as anything moves. */
const maxSilenceMs = 120_000;

/** Counts the payments that have a receipt, which is the end of their path. */
export class Progress {
  completed = 0;
  /** The longest time without a new receipt, while payments were waiting. */
  longestSilenceMs = 0;
  #movedAtMs = performance.now();
  readonly #timer: NodeJS.Timeout;

  constructor(pool: Pool, accepted: readonly string[]) {
    this.#timer = setInterval(async () => {
      const result = await pool.query('SELECT count(DISTINCT payment)::int FROM receipts').catch(() => null);
      const completed = Math.max(this.completed, result?.rows[0].count ?? 0);
      this.longestSilenceMs = Math.max(this.longestSilenceMs, performance.now() - this.#movedAtMs);
      if (completed > this.completed || completed >= accepted.length) this.#movedAtMs = performance.now();
      this.completed = completed;
    }, pollMs);
  }

  /** Resolves when so many payments are complete, or nothing moves any more. */
  async reach(completed: number, meanwhile: () => Promise<unknown> = async () => {}): Promise<void> {
    while (this.completed < completed && performance.now() - this.#movedAtMs < maxSilenceMs)
      await meanwhile().then(() => sleep(pollMs));
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
