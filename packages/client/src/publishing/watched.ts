/**
 * `promise` behaves like `work`, but its rejection is never unhandled. Instead `check` waits for it, and rejects if the caller has not looked at
 * the result.
 */
export function watched<T>(work: Promise<T>): {
  readonly promise: Promise<T>;
  check(): Promise<unknown>;
  isAwaited(): boolean;
} {
  let isObserved = false;
  let isAwaited = false;
  work.catch(() => {});
  // `await` reads `then` from a proxy, which it skips for a native promise.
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
