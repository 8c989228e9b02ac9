/** `Use` is the session's `SessionUse`. */
type Interceptor<Use> = (use: Use) => Promise<void>;

const intercepted = new Map<unknown, Interceptor<never>>();

/**
 * ORMs hide their connection, so only a statement shows that one of them is in our transaction. If one whose first parameter is `mark` reaches
 * a session while `send` runs, `instead` takes its turn there.
 */
export async function intercept<T, Use>(mark: string, send: () => Promise<T>, instead: Interceptor<Use>): Promise<T> {
  intercepted.set(mark, instead);
  try {
    return await send();
  } finally {
    intercepted.delete(mark);
  }
}

/** What {@link intercept} has registered for a statement with these parameters. */
export function interceptorOf(values: unknown): Interceptor<unknown> | undefined {
  if (intercepted.size === 0) return undefined;
  return intercepted.get((values as unknown[] | undefined)?.[0]) as Interceptor<unknown> | undefined;
}
