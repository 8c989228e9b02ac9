import type { Committers } from '../model/rows.ts';

/**
 * The id up to which no row can appear any more. Commits become visible out of id order, so a relay reads again above it. It reads
 * nothing again below it, and so never pays for the dead rows that a long transaction keeps from vacuum. Only transactions that are
 * committing outbox rows hold it back.
 */
export class SettledIds {
  #upTo = 0;
  #awaited: Committers | null = null;

  get upTo(): number {
    return this.#upTo;
  }

  observe(now: Committers): void {
    const awaited = now.transactions.length === 0 ? now : this.#awaited;
    if (awaited?.transactions.some((each) => now.transactions.includes(each))) return;
    if (awaited !== null) this.#upTo = awaited.lastId;
    this.#awaited = awaited === now ? null : now;
  }
}
