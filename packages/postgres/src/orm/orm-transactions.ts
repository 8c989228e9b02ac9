/**
 * Keeps a transaction that a joined library has opened outside any handler in the async context of its callback. The client can then report
 * a `publish` that was not given that transaction, and the relay can read the events of one that was as soon as it commits. The transaction
 * stays the library's own, with its connection, COMMIT and hooks. We do not join it, because a shared limiter runs other requests' jobs in
 * that context, and a rollback would then lose their events.
 *
 * Some `transaction` methods are patched for a whole class, and some also open savepoints. So a call counts as a transaction only if a joined
 * object takes a connection for it (`Scope.onCheckout`). The callback of any other call stays in the transaction around it, if there is one.
 *
 * @limit ORMs: A `publish` that omits `{ transaction }` outlives the rollback of your ORM's transaction. There is no warning of that in a
 * transaction without a callback, on a connection that was taken beforehand, in an ORM that is not itself passed to `joined`, or when only
 * a savepoint rolls back. Always pass `{ transaction }`.
 */
import { Attempt, type Checkout } from '../session/attempt.ts';
import { watchTransaction } from './transaction-watch.ts';

type Method = (...args: unknown[]) => unknown;

/** Given the arguments of a library's `transaction` method, says whether the library holds writes that it has not sent. It must not throw. */
export type HoldsWrites = (args: readonly unknown[]) => boolean;

/** The most listeners of one transaction. Each holds a stack trace, and a loop may add any number. */
const maxListeners = 100;

/** One run of the callback of a library's transaction. Its listeners must not throw. */
export class OrmTransaction {
  /** The pool whose connection the transaction holds, if that is one of `pg`'s. */
  readonly pool: object | undefined;
  /** The object that the library gives its callback. Only Knex's has this method, and its callback may commit or roll back by itself. */
  readonly #handle: { isCompleted?(): boolean };
  readonly #rollbackListeners: (() => void)[] = [];
  readonly #commitListeners = new Set<() => void>();
  #hasWritten = false;
  #isOver = false;

  constructor(handle: unknown, { connection, pool }: Checkout, holdsWrites: () => boolean) {
    this.pool = pool;
    this.#handle = Object(handle);
    this.#isOver = !watchTransaction(connection(), {
      onWrite: () => {
        this.#hasWritten = true;
      },
      // An event that comes before a refused write describes a row that does not exist. One that comes after it reports the refusal.
      onRefusedWrite: () => {
        this.#hasWritten ||= this.#rollbackListeners.length > 0;
      },
      onEnd: (isCommitted) => {
        this.#isOver = true;
        const listeners = this.#rollbackListeners.splice(0);
        if (isCommitted) for (const listener of this.#commitListeners) listener();
        else if (listeners.length > 0 && (this.#hasWritten || holdsWrites()))
          for (const listener of listeners) listener();
      },
    });
  }

  /** Returns the open transaction whose callback the caller is in. A timer keeps the async context for longer, and then gets `null`. */
  static current(): OrmTransaction | null {
    const orm = Attempt.scope().orm as OrmTransaction | null | undefined;
    return orm?.isOpen ? orm : null;
  }

  get isOpen(): boolean {
    return !this.#isOver && !this.#handle.isCompleted?.();
  }

  /** Calls `listener` if the transaction ends without a commit, and that undoes a write. */
  onRollback(listener: () => void): void {
    if (this.#rollbackListeners.length < maxListeners) this.#rollbackListeners.push(listener);
  }

  /** Calls `listener` once when the transaction has committed, however often it is added. */
  onCommit(listener: () => void): void {
    this.#commitListeners.add(listener);
  }

  /** Runs the callback. Once that has ended, code that it has left running is no longer part of the transaction. */
  run(callback: () => unknown): unknown {
    const end = (): void => {
      this.#isOver = true;
    };
    const result = callback();
    // Any other result may be a lazy query, which `then` would run a second time.
    if (result instanceof Promise) result.then(end, end);
    return result;
  }
}

/** Calls a library's `transaction` method outside any handler's transaction, and gives each run of its callback an {@link OrmTransaction}. */
export function watchCallback(
  transaction: Method,
  library: unknown,
  args: readonly unknown[],
  holdsWrites?: HoldsWrites,
): unknown {
  const index = args.findIndex((each) => typeof each === 'function');
  if (index < 0) return transaction.apply(library, [...args]);
  const scope = Attempt.scope();
  let checkout: Checkout | undefined;
  const onCheckout = (taken: Checkout): void => {
    checkout ??= taken;
  };
  function callback(this: unknown, ...given: unknown[]): unknown {
    const call = (): unknown => (args[index] as Method).apply(this, given);
    if (checkout === undefined) return Attempt.within(scope, call);
    const orm = new OrmTransaction(given[0], checkout, () => holdsWrites?.(args) ?? false);
    checkout = undefined;
    return Attempt.within({ ...scope, orm }, () => orm.run(call));
  }
  // The library's own code, and so its after-commit hooks, run outside the callback's context.
  return Attempt.within({ ...scope, onCheckout }, () => transaction.apply(library, args.with(index, callback)));
}
