/**
 * Decides how long a transaction waits on a new connection for the pool's `connect` listeners.
 *
 * `pg` hands out a connection without waiting for those listeners. If one first awaits something else, such as a configuration service, its
 * SET arrives in the middle of a transaction, and transaction/lent-settings.ts may have to close the connection. The listener would be just
 * as late on the replacement, so the pool would never keep a connection that is set up. A listener need not return a promise, so we go by time:
 *
 * 1. No transaction waits until a connection has been closed for that reason.
 * 2. From then on, a new connection gets twice the time that the late statement took to arrive.
 * 3. If statements keep arriving after the wait, they are no set-up, as with a tracing library. The delay then passes its limit, and ends for good.
 */

/** A statement that arrives later than this on a connection does not count as its set-up. */
const maxSetUpMs = 1_000;

export class SetUpDelay {
  #delayMs = 0;
  #hasGivenUp = false;

  /** Records that a connection is closed because of a statement that other code ran when the connection was `ageMs` old. */
  noteLateStatement(ageMs: number): void {
    if (ageMs <= maxSetUpMs) this.#delayMs = Math.max(this.#delayMs, 2 * ageMs);
    else this.#hasGivenUp = this.#delayMs > 0;
  }

  /** Returns how long a transaction must wait on a connection that is `ageMs` old. */
  remainingMs(ageMs: number): number {
    return this.#hasGivenUp ? 0 : Math.max(0, this.#delayMs - Math.max(0, ageMs));
  }
}
