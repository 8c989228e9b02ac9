import type { Committers } from '../model/rows.ts';

/**
 * Tracks the settled ID: the ID up to which no new row can appear in the table. A relay's cursor may advance only this far.
 *
 * A transaction takes its rows' IDs just before it commits, so row 8 can become visible before row 7. A cursor that simply followed the
 * last row read would then skip row 7. So the relay regularly observes the last assigned ID, and the transactions that have taken IDs and
 * are still running. Once all of those have ended, that ID is settled.
 *
 * The relay reads the range above the settled ID again and again. It does not reread the range below, so it never pays for the dead rows
 * there that a long transaction keeps from vacuum. Only transactions that are committing outbox rows hold the settled ID back.
 */
export class SettledIds {
  upTo = 0;
  /**
   * An earlier observation of the last assigned ID and the running transactions. No row can appear up to that ID once they have all ended.
   */
  #awaited: Committers | null = null;

  observe(now: Committers): void {
    const awaited = now.transactions.length === 0 ? now : this.#awaited;
    if (awaited?.transactions.some((each) => now.transactions.includes(each))) return;
    if (awaited !== null) this.upTo = awaited.lastId;
    this.#awaited = awaited === now ? null : now;
  }
}
