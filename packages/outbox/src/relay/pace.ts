const minPauseMs = 10;
/**
 * Under load, each row that a read returns lengthens the next pause by a millisecond, up to this limit. A read costs as much as dozens of
 * rows, so fewer and larger reads are cheaper.
 */
const maxBusyPauseMs = 30;
/** The pause of an idle relay. It keeps the relay under five transactions a second, including those for the lease and for health. */
const maxPauseMs = 265;
/** The pause grows from the shortest to the longest while the time without a row goes from `slowDownAfterMs` to `idleAfterMs`. */
const slowDownAfterMs = 200;
const idleAfterMs = 2_000;

/**
 * Decides how often the active relay polls. LISTEN would make polling unnecessary, but NOTIFY serialises the commits of a whole server, and
 * PgBouncer in transaction mode cannot deliver notifications.
 */
export class Pace {
  readonly #fixedPauseMs: number | undefined;
  #activeAtMs = Number.NEGATIVE_INFINITY;
  #busyPauseMs = minPauseMs;

  constructor(pollIntervalMs: number | undefined) {
    this.#fixedPauseMs = pollIntervalMs;
  }

  /** Notes that rows were added or sent. Returns whether that shortens the pause so much that the current one should be ended. */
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
