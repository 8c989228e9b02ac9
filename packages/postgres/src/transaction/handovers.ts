/**
 * Hands a transaction that was begun in advance over to the message for which it was begun.
 *
 * A message's handler can start only when the response to BEGIN and to the claim of its key has arrived. If each message sent its own BEGIN
 * after the previous COMMIT had returned, it would pay two round trips besides the handler's. So one request does both:
 *
 * 1. While message A is handled, we learn which transaction comes next: that of message B, which either waits for a pool slot or was
 *    announced through `Transaction.expectNext`.
 * 2. A's last request is "…; COMMIT; BEGIN; claim B's key; declare the commit guard". The response to A's COMMIT arrives only when all of
 *    that has run, so this claim waits only briefly for locks. If it fails, A is still committed, and B later begins by itself.
 * 3. A does not release its connection. It `offer`s it here, with B's open transaction and the results of the claim.
 * 4. B's `Transaction.begin` `take`s the connection and the results, and sends nothing. `offer` and `take` match by an ID made of the
 *    claim (`Opening.id`), the isolation level and the idle timeout, so a transaction goes only to a caller that would have begun it in
 *    the same way.
 * 5. B may never come, for example after a rebalance. A transaction that is not taken within 5 ms is rolled back, which undoes the claim
 *    and releases its locks and its connection.
 */
import type { Results } from '../model/statement.ts';
import type { Connection } from '../session/connection.ts';

/** A transaction that the previous COMMIT request has begun, with the results of the statements that began it. */
export interface Begun<Client> {
  readonly connection: Connection<Client>;
  readonly results: Results;
}

/** How long a transaction that was begun in advance waits to be taken before it is rolled back. */
const handoverMs = 5;

/** Holds the transactions that were begun in advance until their messages take them. */
export class Handovers<Client> {
  readonly #offered: { readonly id: string; readonly begun: Begun<Client>; readonly expiry: NodeJS.Timeout }[] = [];

  offer(id: string, begun: Begun<Client>): void {
    const expiry = setTimeout(() => void this.take(id)?.connection.rollback(), handoverMs);
    this.#offered.push({ id, begun, expiry });
  }

  take(id: string): Begun<Client> | null {
    const index = this.#offered.findIndex((each) => each.id === id);
    if (index < 0) return null;
    const { begun, expiry } = this.#offered.splice(index, 1)[0]!;
    // Node keeps one list of timers for each delay, and discards the list when its last timer is cleared, unless that timer is unreferenced.
    // So we call `unref` before clearing, which saves rebuilding the list for every message.
    clearTimeout(expiry.unref());
    if (begun.connection.outage === null) return begun;
    begun.connection.release(true);
    return null;
  }
}
