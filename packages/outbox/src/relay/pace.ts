const minPauseMs = 10;
/**
 * Under load, each row that a read returns lengthens the next pause by a millisecond, up to this limit. A read costs as much as dozens of
 * rows, so fewer and larger reads are cheaper.
 */
const maxBusyPauseMs = 30;
const maxPauseMs = 265;
/**
 * The pause between rare events, if polls are prepared. A poll that is a script, as behind PgBouncer, costs Postgres several times as much.
 * It ends after `quietAfterMs` without a row, because hosted databases meter the responses that an unused service draws all month.
 */
const betweenEventsPauseMs = 100;
const quietAfterMs = 10_000;
/** The pause grows from the shortest to that of an idle relay while the time without a row goes from `slowDownAfterMs` to `idleAfterMs`. */
const slowDownAfterMs = 200;
const idleAfterMs = 2_000;
/**
 * A commit ends no pause if about this many commits and read rows, taken together, fell into the last `recentMs`. Reads under load so stay
 * few and large. Commits count too, because a relay whose buffer is full reads no rows.
 */
const manyEvents = 50;
const recentMs = 500;

/**
 * Decides how often the active relay polls. A commit in its own process ends its pause, so only other writers' rows wait for a poll. LISTEN
 * would make polling unnecessary, but NOTIFY serialises the commits of a whole server, and PgBouncer in transaction mode cannot deliver
 * notifications.
 */
export class Pace {
  readonly #fixedPauseMs: number | undefined;
  #activeAtMs = Number.NEGATIVE_INFINITY;
  #busyPauseMs = minPauseMs;
  #isPrepared = false;
  /** A count of commits and read rows, in which each fades within about `recentMs`. */
  #recentEvents = 0;
  #countedAtMs = Number.NEGATIVE_INFINITY;

  constructor(pollIntervalMs: number | undefined) {
    this.#fixedPauseMs = pollIntervalMs;
  }

  /** Notes that rows were added or sent. Returns whether that shortens the pause so much that the current one should be ended. */
  noteActivity(nowMs: number): boolean {
    const pauseBeforeMs = this.pauseMs(nowMs);
    this.#activeAtMs = nowMs;
    return pauseBeforeMs > 2 * this.pauseMs(nowMs);
  }

  /** Notes that this process has committed rows. Returns whether the current pause should be ended. */
  noteCommit(nowMs: number): boolean {
    this.#count(1, nowMs);
    return this.noteActivity(nowMs) || (this.#fixedPauseMs === undefined && this.#recentEvents < manyEvents);
  }

  noteRead(rows: number, isPrepared: boolean, nowMs: number): void {
    this.#count(rows, nowMs);
    this.#busyPauseMs = Math.min(maxBusyPauseMs, minPauseMs + rows);
    this.#isPrepared = isPrepared;
    if (rows > 0) this.#activeAtMs = nowMs;
  }

  pauseMs(nowMs: number): number {
    const sinceRowMs = nowMs - this.#activeAtMs;
    const idleness = Math.min(1, (sinceRowMs - slowDownAfterMs) / (idleAfterMs - slowDownAfterMs));
    const idlePauseMs = this.#isPrepared && sinceRowMs < quietAfterMs ? betweenEventsPauseMs : maxPauseMs;
    return this.#fixedPauseMs ?? Math.max(this.#busyPauseMs, idleness * idlePauseMs);
  }

  isIdle(nowMs: number): boolean {
    return nowMs - this.#activeAtMs >= idleAfterMs;
  }

  #count(events: number, nowMs: number): void {
    this.#recentEvents = events + this.#recentEvents * Math.exp((this.#countedAtMs - nowMs) / recentMs);
    this.#countedAtMs = nowMs;
  }
}
