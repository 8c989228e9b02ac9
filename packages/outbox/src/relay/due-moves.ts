import type { ReadRequest } from '../model/rows.ts';
import type { Moved, MoveLimits } from '../postgres/delayed-rows.ts';

/** A busy relay polls far more often than delayed rows need. */
const everyMs = 250;
const denied =
  'Delayed events wait, because the Postgres role lacks a privilege. Have the owner of the tables run "sendonce migrate --grant ROLE".';

/** Decides which reads also move due rows into the outbox, and how many. */
export class DueMoves {
  /** Why delayed events are not published; `null` if they are. */
  problem: string | null = null;
  #nextAtMs = Number.NEGATIVE_INFINITY;

  /** Half of what the read takes, so that a burst of due rows builds no backlog in front of other events. `null`: not with this read. */
  limitsFor({ maxRows, maxBytes }: ReadRequest, nowMs: number): MoveLimits | null {
    return nowMs < this.#nextAtMs ? null : { maxRows: Math.ceil(maxRows / 2), maxBytes: Math.ceil(maxBytes / 2) };
  }

  note({ hasMore, isDenied }: Moved, nowMs: number): void {
    this.problem = isDenied ? denied : null;
    this.#nextAtMs = hasMore ? nowMs : nowMs + everyMs;
  }
}
