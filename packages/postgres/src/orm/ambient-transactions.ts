/**
 * Some libraries keep their open transaction in an async context of their own, and give it to each query that names none. Such a query asks
 * for no connection, so `outside` could not send it elsewhere. The library's adapter therefore registers a way to leave that context.
 */
import { sharedInVersion } from '../model/copies.ts';

/** Runs `work` in an async context in which the library finds no open transaction. */
type Leave = <T>(work: () => T) => T;

/** The ways to leave, by the library's class. */
export const ambientTransactions: Map<object, Leave> = sharedInVersion('ambient transactions', new Map());

export function withoutAmbientTransactions<T>(work: () => T): T {
  let wrapped = work;
  for (const leave of ambientTransactions.values()) {
    const inner = wrapped;
    wrapped = () => leave(inner);
  }
  return wrapped();
}
