/**
 * Decides for how many requests of the pool's `connect` listeners we wait on a new connection.
 *
 * `pg` hands out a connection without waiting for those listeners. If one first awaits something else, such as a configuration service, its
 * SET arrives in the middle of a transaction, and transaction/lent-settings.ts may have to close the connection. The listener would be just
 * as late on the replacement, so the pool would never keep a connection that is set up.
 *
 * A listener need not return a promise, and the time that it took once says nothing about the next time. So we count its requests:
 *
 * 1. None is expected until a connection is closed for that reason. We then expect one more than we had waited for on that connection.
 * 2. If a wait times out, we expect only as many as have arrived. The late request may have been no set-up, as with a tracing library.
 * 3. Once that has happened three times, the number never rises again.
 *
 * @limit Postgres: If a pool's `connect` listener is late with a setting, sendonce may close that connection, and then waits up to a second
 * for the listener on each new one. It cannot wait with `pg-native` or behind a wrapper around the pool, and it stops waiting when the pool
 * runs out of connections. So a busy pool can keep closing its connections, and most handlers then lack the set-up. Set connections up in
 * the pool's `onConnect` or `verify`.
 */

const maxCorrections = 3;

export class ExpectedSetUp {
  #requests = 0;
  #corrections = 0;

  get requests(): number {
    return this.#requests;
  }

  /** Records that a connection is closed because of a request that followed the `awaited` ones. */
  noteLateRequest(awaited: number): void {
    if (this.#corrections < maxCorrections) this.#requests = Math.max(this.#requests, awaited + 1);
  }

  /** Records that a wait has timed out after `arrived` requests. */
  noteTimeout(arrived: number): void {
    if (arrived >= this.#requests) return;
    this.#requests = arrived;
    this.#corrections++;
  }
}
