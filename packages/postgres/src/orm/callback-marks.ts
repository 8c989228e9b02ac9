/**
 * Marks the callback of a library's transaction, so that sendonce can tell its queries and events from those of concurrent code (see
 * `CallbackMark`). The mark covers the library's whole `transaction` method, because it must be on the BEGIN to learn its transaction.
 */
import { Attempt } from '../session/attempt.ts';
import { type HoldsWrites, watchCallback } from './orm-transactions.ts';

type Method = (...args: unknown[]) => unknown;

/** Wraps a library's `transaction` method. Without a callback, that returns a transaction whose code the async context cannot show. */
export function markingCallback(transaction: Method, holdsWrites?: HoldsWrites): Method {
  return function (this: unknown, ...args) {
    return args.some(isFunction) ? runMarked(transaction, this, args, holdsWrites) : transaction.apply(this, args);
  };
}

/** Calls a library's `transaction` method under a new mark. Outside a handler's transaction, the callback is only watched. */
export function runMarked(
  transaction: Method,
  library: unknown,
  args: readonly unknown[],
  holdsWrites?: HoldsWrites,
): unknown {
  if (Attempt.joinable() === null) return watchCallback(transaction, library, args, holdsWrites);
  const outer = Attempt.scope().mark;
  return Attempt.withCallbackMark(() => {
    const { mark } = Attempt.scope();
    // The library may have begun its transaction on a connection that does not join. A BEGIN in the callback must not then take the mark.
    const usingMark = (callback: Method): Method =>
      function (this: unknown, ...given) {
        mark!.isUsed = true;
        return callback.apply(this, given);
      };
    return transaction.apply(
      library,
      args.map((each) => (mark !== outer && isFunction(each) ? usingMark(each) : each)),
    );
  });
}

function isFunction(value: unknown): value is Method {
  return typeof value === 'function';
}
