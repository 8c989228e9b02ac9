const minPauseMs = 10;
/** Under load each row of a read lengthens the next pause by a millisecond, since a read costs as much as dozens of its rows. */
const maxBusyPauseMs = 30;
/** With the lease's and the health's statements, an idle relay stays under five transactions a second. */
const maxPauseMs = 265;
/** Between these times without a row, the pause grows from the shortest to the longest. */
const slowDownAfterMs = 200;
const idleAfterMs = 2_000;

/**
 * How often the active relay polls. LISTEN would spare the polls, but NOTIFY serialises the commits of a whole server, and PgBouncer in
 * transaction mode cannot deliver it.
 */
export class Pace {
  readonly #fixedPauseMs: number | undefined;
  #activeAtMs = Number.NEGATIVE_INFINITY;
  #busyPauseMs = minPauseMs;

  constructor(pollIntervalMs: number | undefined) {
    this.#fixedPauseMs = pollIntervalMs;
  }

  /** Rows were added or sent. Returns whether the current pause is now too long to wait for. */
  noteActivity(nowMs: number): boolean {
    const pauseBeforeMs = this.pauseMs(nowMs);
    this.#activeAtMs = nowMs;
    return pauseBeforeMs > 2 * this.pauseMs(nowMs);
  }

  noteRead(rows: number, nowMs: number): void {
    this.#busyPauseMs = Math.min(maxBusyPauseMs, minPauseMs + rows);
    if (rows > 0) this.#activeAtMs = nowMs;
  }

  pauseMs(nowMs: number): number {
    const idleness = Math.min(1, (nowMs - this.#activeAtMs - slowDownAfterMs) / (idleAfterMs - slowDownAfterMs));
    return this.#fixedPauseMs ?? Math.max(this.#busyPauseMs, idleness * maxPauseMs);
  }

  isIdle(nowMs: number): boolean {
    return nowMs - this.#activeAtMs >= idleAfterMs;
  }
}
