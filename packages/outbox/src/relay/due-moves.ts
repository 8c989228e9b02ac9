import type { ReadRequest } from '../model/rows.ts';
import type { Moved, MoveLimits } from '../postgres/delayed-rows.ts';

/** The least time between checks for delayed rows that are due. A busy relay polls far more often than that check is needed. */
const everyMs = 200;
const denied =
  'Delayed events wait, because the Postgres role lacks a privilege. Have the owner of the tables run "sendonce migrate --grant ROLE".';

/** Decides which of a relay's reads also move due delayed rows into the outbox, and how many. */
export class DueMoves {
  /** Why delayed events are not published; `null` if they are. */
  problem: string | null = null;
  #nextAtMs = Number.NEGATIVE_INFINITY;

  /**
   * Returns how much this read may move, or `null` if it should move nothing. The limits are half of the read's own, so that a burst of due
   * rows does not build a backlog in front of other events.
   */
  limitsFor({ maxRows, maxBytes }: ReadRequest, nowMs: number): MoveLimits | null {
    return nowMs < this.#nextAtMs ? null : { maxRows: Math.ceil(maxRows / 2), maxBytes: Math.ceil(maxBytes / 2) };
  }

  note({ hasMore, isDenied }: Moved, nowMs: number): void {
    this.problem = isDenied ? denied : null;
    this.#nextAtMs = hasMore ? nowMs : nowMs + everyMs;
  }
}
