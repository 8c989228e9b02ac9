/**
 * Wraps `work` so that a forgotten `await` neither loses its error nor causes an unhandled rejection. `promise` is for the application, and
 * behaves like `work`. `check` waits for `work`, and rejects with its error only if the application has attached nothing to `promise`.
 * `isAwaited` says whether the application has used `await` or `then` on it.
 */
export function watched<T>(work: Promise<T>): {
  readonly promise: Promise<T>;
  check(): Promise<unknown>;
  isAwaited(): boolean;
} {
  let isObserved = false;
  let isAwaited = false;
  work.catch(() => {});
  // Only a proxy can notice an `await`: on a native promise, `await` does not read `then`.
  const promise = new Proxy(work, {
    get(target, name): unknown {
      const member: unknown = Reflect.get(target, name);
      if (name !== 'then' && name !== 'catch' && name !== 'finally') return member;
      isObserved = true;
      isAwaited ||= name === 'then';
      return (member as () => unknown).bind(target);
    },
  });
  const rethrowIfIgnored = (error: unknown): void => {
    if (!isObserved) throw error;
  };
  return { promise, check: () => work.catch(rethrowIfIgnored), isAwaited: () => isAwaited };
}
