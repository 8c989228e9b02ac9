/**
 * Decides to which inner transaction an event belongs if its `publish` or `cancel` names none, and reports what rollbacks do to such events.
 *
 * An event belongs to the transaction whose function published it, as far as origins.ts can tell. Mostly it announces that transaction's
 * rows, and must be undone with them. But it may be a refusal that is meant to outlive the rollback, so a dropped event is reported.
 *
 * On a bare pool, code that has paused is of unknown origin: it may be a transaction's function, or run beside it. Its event stays with the
 * client through which it was published, and is reported if such a transaction rolls back. If that had written before, its rollback undoes
 * the event too, and fails the attempt. If the rollback is that of a nested transaction, the event is added again instead.
 *
 * In doubt an event survives, so a cancel of unknown origin is treated the other way round: it joins a nested transaction that may be awaiting
 * it, and is undone with that. Only the cancel of an event that the same rollback would spare is spared too.
 *
 * Reports wait for the handler's success, because an event that a later failure undoes anyway is of no concern.
 *
 * @limit ORMs: If you have joined the pool but not the ORM, or a transaction has no callback, sendonce must infer which inner transaction a
 * `publish` or `cancel` belongs to. A rollback may then leave the event to be sent, undo a parallel `cancel`, or fail the attempt with
 * `TRANSACTION_MISUSED`. Pass `{ transaction }`. Kysely's `startTransaction`, for example, has no callback.
 *
 * @limit Delayed events: Suppose that you have joined the pool but not the ORM, and an inner transaction awaits something other than SQL,
 * replaces a delayed event, and rolls back. The replacement survives, with the warning `SENDONCE_EVENT_IN_ROLLBACK`, and the original can
 * be gone. Pass `{ transaction }` to `publish` and `cancel`.
 */
import type { Finding } from '../model/finding.ts';
import type { InnerTransactions } from './inner-transactions.ts';
import { isWithin, LogicalConnection, type Origin, tick } from './logical-connection.ts';
import { markedAround } from './origins.ts';
import type { Turns } from './turns.ts';

interface ImpliedEvent {
  readonly what: string;
  readonly keptKeys: readonly unknown[];
  readonly madeAt: number;
  /** The connection of the client through which the event was published. */
  readonly publisher: LogicalConnection;
  readonly origin: Origin | null;
  /** The connection whose transaction the event has joined, or `null` if it has stayed with the publisher. */
  readonly owner: LogicalConnection | null;
  finding: Finding['kind'] | null;
}

export class ImpliedEvents {
  readonly #inner: InnerTransactions;
  readonly #turns: Turns;
  #events: ImpliedEvent[] = [];

  constructor(inner: InnerTransactions, turns: Turns) {
    this.#inner = inner;
    this.#turns = turns;
  }

  /** The events that a rollback has dropped, or has spared although they may be its transaction's. */
  get findings(): Pick<Finding, 'kind' | 'what'>[] {
    return this.#events.flatMap(({ finding: kind, what }) => (kind === null ? [] : { kind, what }));
  }

  /** Returns the connection on which an event must be added. `topic` is `null` for a `cancel`, and `keys` are idempotency keys. */
  place(publisher: LogicalConnection, origin: Origin | null, topic: string | null, keys: unknown[]): LogicalConnection {
    const what = topic === null ? 'a cancel' : `an event for "${topic}"`;
    let known = origin;
    while (known !== null && !known.hasTransaction) known = known.parent;
    const nestedAt = known?.mark === null ? null : this.#inner.nestedAt();
    const isKept = nestedAt !== null && (topic !== null || this.#hasKept(keys[0], nestedAt));
    const found = (nestedAt === null || isKept ? null : this.#idleNested(origin)) ?? known?.connection ?? publisher;
    const canJoin =
      !isWithin(publisher, found) && isWithin(found, publisher.parent) && !this.#inner.ownerOf(found)?.modes.readOnly;
    const owner = canJoin ? found : null;
    const keptKeys = isKept && !canJoin ? keys : [];
    this.#events.push({ what, keptKeys, madeAt: tick(), publisher, origin, owner, finding: null });
    return owner ?? (isKept ? new LogicalConnection(publisher, true) : publisher);
  }

  #hasKept(idempotencyKey: unknown, since: number): boolean {
    return this.#events.some(({ madeAt, keptKeys }) => madeAt > since && keptKeys.includes(idempotencyKey));
  }

  /** Returns the connection of the only transaction that code of this origin may be in, if that is idle in a nested transaction. */
  #idleNested(origin: Origin | null): LogicalConnection | null {
    const [only, other] = this.#turns.open.filter((each) => each.hasTransaction && mayBeIn(origin, each));
    if (other !== undefined || only?.connection.pendingRequests !== 0) return null;
    return this.#inner.nestedAt(only.connection) === null ? null : only.connection;
  }

  /** Records that `transaction`, or the handler's own if that is `null`, has undone its work since the logical time `since`. */
  noteRollback(transaction: Origin | null, since: number): void {
    const isUndone = (connection: LogicalConnection): boolean => isWithin(connection, transaction?.connection ?? null);
    this.#events = this.#events.filter(({ madeAt, publisher }) => madeAt < since || !isUndone(publisher));
    if (transaction === null) return;
    for (const event of this.#events) {
      if (event.madeAt < since) continue;
      if (event.owner !== null && isUndone(event.owner)) event.finding = 'dropped-event';
      else if (event.owner === null && (isWithin(event.origin, transaction) || mayBeIn(event.origin, transaction)))
        event.finding = 'spared-event';
    }
  }
}

/** Whether code of this origin may be in the function of `transaction`, although nothing shows it. */
function mayBeIn(origin: Origin | null, transaction: Origin): boolean {
  if (transaction.mark !== null || markedAround(transaction) !== markedAround(origin)) return false;
  // Code that asked for a transaction of its own before the function of `transaction` had started is not part of that function.
  return origin === null || isWithin(transaction, origin) || origin.askedAt > transaction.begunAt;
}
