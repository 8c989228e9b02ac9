/**
 * Finds out in which inner transaction's function a request was made. inner-locks.ts needs that to tell code that a transaction may be awaiting
 * from code that runs beside it, and implied-events.ts to give an event to the transaction that published it.
 *
 * Where we can wrap a transaction's callback, the async context tells (see `CallbackMark`). A bare pool shows only statements. There the
 * event loop tells: code that runs after a response to a transaction, and before the microtask queue is empty, was waiting for that response.
 *
 * 1. A response to connection A is ready, while a transaction without a mark is open.
 * 2. `deliver` hands it over in a callback of its own, so that nothing else can have woken the code that runs next.
 * 3. That code makes a request on connection B. Its origin is A's transaction.
 * 4. A second callback, queued directly behind the first, runs once the microtask queue is empty. From then on, origins are unknown again.
 *
 * Code that has awaited something else since, such as an HTTP response, is therefore of unknown origin.
 *
 * @limit ORMs: If you have joined the pool but not the ORM, and cache the promise of a query that runs in a transaction, any code that
 * awaits that promise counts as part of the transaction. That code's writes do not wait for the transaction's locks, and its events count
 * as that transaction's. A promise does not reveal who awaits it. Join the ORM, or cache only results.
 */
import { platformRuntime } from '@sendonce/foundation';
import type { CallbackMark, Origin } from './logical-connection.ts';

export class Origins {
  /** The inner transaction or advisory lock whose code the response in delivery has woken, or `null` if there is none or it is unknown. */
  #woken: Origin | null = null;

  /** Returns the innermost inner transaction or advisory lock in which the caller is known to run, or `null`. It may have just ended. */
  of(mark: CallbackMark | null): Origin | null {
    while (mark !== null && !mark.origin?.isOpen) mark = mark.parent;
    const marked = mark?.origin ?? null;
    // `marked` is the transaction that the async context shows, and `#woken` the one whose response has just woken code. A shared promise
    // can pass one response to code in several async contexts, so `#woken` counts only if the caller's async context agrees with it.
    return markedAround(this.#woken) === marked ? (this.#woken ?? marked) : marked;
  }

  /** Calls `settle`, which hands a response to the application. The code that it wakes counts as running in the transaction `origin`. */
  deliver(origin: Origin | null, settle: () => void): Promise<void> {
    return new Promise((delivered) => {
      platformRuntime.endOfTurn(() => {
        this.#woken = origin;
        settle();
        delivered();
      });
      platformRuntime.endOfTurn(() => {
        this.#woken = null;
      });
    });
  }
}

/** Returns the innermost open inner transaction, from `origin` outwards, whose callback is marked in the async context, or `null`. */
export function markedAround(origin: Origin | null): Origin | null {
  while (origin !== null && !(origin.isOpen && origin.mark !== null)) origin = origin.parent;
  return origin;
}
