/**
 * Watches a method of a library's class, which tracers and spies may replace too.
 *
 * The watcher is a proxy, since that keeps the method's properties, such as those of a spy. OpenTelemetry removes its wrapper by calling the
 * wrapper's `__unwrap`, which does nothing unless that wrapper is the outermost. So the proxy steps aside for that call.
 */
type Method = (...args: unknown[]) => unknown;
type Watcher = (method: Method, self: never, args: unknown[]) => unknown;

interface Watch {
  users: number;
  readonly remove: () => void;
}

const watches = new WeakMap<Watcher, Map<object, Watch>>();

/**
 * Passes each call of the prototype's method to `watcher`, until the returned function is called, which must happen only once. Callers with the
 * same prototype and watcher share one watch, so a watcher must always be used for the same `name`.
 */
export function watchMethod(prototype: object, name: string, watcher: Watcher): () => void {
  const ofWatcher = watches.get(watcher) ?? new Map<object, Watch>();
  const watch = ofWatcher.get(prototype) ?? { users: 0, remove: install(prototype, name, watcher) };
  watches.set(watcher, ofWatcher.set(prototype, watch));
  watch.users++;
  return () => {
    if (--watch.users > 0) return;
    ofWatcher.delete(prototype);
    watch.remove();
  };
}

/** Returns a function that removes the proxy. If other code has wrapped it meanwhile, it stays, and only passes calls on. */
function install(prototype: object, name: string, watcher: Watcher): () => void {
  let isWatching = true;
  let method: Method;
  let proxy: Method;
  const stepAside = (): boolean => Reflect.get(prototype, name) === proxy && Reflect.set(prototype, name, method);
  const traps: ProxyHandler<Method> = {
    apply: (target, self, args) => (isWatching ? watcher(target, self as never, args) : target.apply(self, args)),
    get(target, key) {
      const value: unknown = Reflect.get(target, key);
      if (key !== '__unwrap' || typeof value !== 'function') return value;
      return (): void => {
        const wasOutermost = stepAside();
        value.call(target);
        if (wasOutermost && isWatching) wrap();
      };
    },
  };
  function wrap(): void {
    method = Reflect.get(prototype, name);
    proxy = new Proxy(method, traps);
    Reflect.set(prototype, name, proxy);
  }
  wrap();
  return () => {
    isWatching = false;
    stepAside();
  };
}
