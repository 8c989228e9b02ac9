import { Attempt } from '../session/attempt.ts';

/** Returns the error with which the call fails instead of running, or `null`. */
type OnUse = () => Error | null;
type Methods = Readonly<Record<string, unknown>>;

const watched = new WeakSet<object>();

/**
 * Runs `work`, and calls `onUse` before each `connect` or `query` that its attempt makes on the pool, also through an ORM. Calls from other async
 * contexts are not affected. The pool's `acquire` event would not do: it fires in the context of whoever freed the connection.
 */
export function watchPool<T>(pool: object, onUse: OnUse, work: () => T): T {
  if (!watched.has(pool)) intercept(pool);
  watched.add(pool);
  const attempt = Attempt.current();
  if (attempt !== null) attempt.onPoolUse = (used) => (used === pool ? onUse() : null);
  return work();
}

/** Inherited methods are overridden in a prototype in between, since a `connect` of the pool's own marks an application that follows checkouts. */
function intercept(pool: object): void {
  const inherited: Methods = Object.getPrototypeOf(pool) ?? {};
  const between: object = Object.create(inherited);
  for (const name of ['connect', 'query']) {
    const found = (pool as Methods)[name];
    if (typeof found !== 'function') continue;
    const isOwn = Object.hasOwn(pool, name);
    function value(this: unknown, ...args: unknown[]): unknown {
      const refusal = Attempt.find(({ onPoolUse }) => onPoolUse)?.onPoolUse?.(pool) ?? null;
      if (refusal !== null) return refuse(refusal, args.at(-1));
      // Looked up for each call, since tracing libraries patch the class.
      return Reflect.apply(isOwn ? (found as () => unknown) : (inherited[name] as () => unknown), this, args);
    }
    Reflect.defineProperty(isOwn ? pool : between, name, { value, writable: true, configurable: true });
  }
  Reflect.setPrototypeOf(pool, between);
}

function refuse(error: Error, callback: unknown): Promise<never> | undefined {
  if (typeof callback === 'function') return void process.nextTick(callback, error, undefined, () => {});
  const refused = Promise.reject(error);
  // A query that nobody awaits would have succeeded, so it must not end the process.
  refused.catch(() => {});
  return refused;
}
