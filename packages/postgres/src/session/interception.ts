import { sharedInVersion } from '../model/copies.ts';

/** Runs in place of an intercepted statement. `use` holds the session and the logical connection at which the statement has arrived. */
type Interceptor<Use> = (use: Use) => Promise<void>;

const intercepted = sharedInVersion('intercepted statements', new Map<unknown, Interceptor<never>>());

/**
 * Finds out whether an ORM's client is in one of our transactions. An ORM hides its connection, so the only way is to send a statement and
 * see where it arrives. `send` must send a statement whose first parameter is the unique value `mark`. If that statement reaches a handler's
 * session, the session calls the function `instead`, and does not pass the statement on to Postgres.
 */
export async function intercept<T, Use>(mark: string, send: () => Promise<T>, instead: Interceptor<Use>): Promise<T> {
  intercepted.set(mark, instead);
  try {
    return await send();
  } finally {
    intercepted.delete(mark);
  }
}

/** Returns the function that {@link intercept} has registered for a statement with these parameters, if any. */
export function interceptorOf(values: unknown): Interceptor<unknown> | undefined {
  if (intercepted.size === 0) return undefined;
  return intercepted.get((values as unknown[] | undefined)?.[0]) as Interceptor<unknown> | undefined;
}
