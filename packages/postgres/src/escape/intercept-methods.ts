import { sharedInVersion } from '../model/copies.ts';

export type Method = (...args: unknown[]) => unknown;
type Methods = Readonly<Record<string, Method>>;
export type Interceptor = (proceed: Method, args: unknown[]) => unknown;

const intercepted = sharedInVersion('intercepted objects', new WeakSet<object>());

/**
 * Intercepts methods of one object. A second call for the same object does nothing.
 *
 * An inherited method is overridden on a new prototype, between the object and its class, and not on the object itself. Otherwise a pool
 * would get an own `connect` property, which `PgDatabase.mayKeepConnection` takes as a sign that the application has wrapped `connect`.
 * We would then never pass a connection directly from one transaction to the next.
 */
export function interceptMethods(target: object, interceptors: () => Readonly<Record<string, Interceptor>>): void {
  if (intercepted.has(target)) return;
  intercepted.add(target);
  const inherited: Methods = Object.getPrototypeOf(target) ?? {};
  const between: object = Object.create(inherited);
  for (const [name, interceptor] of Object.entries(interceptors())) {
    const isOwn = Object.hasOwn(target, name);
    const found = (isOwn ? (target as Methods) : inherited)[name];
    if (typeof found !== 'function') continue;
    // Unlike a wrapper function, a proxy keeps the method's properties, such as those of a test's spy. An inherited method is looked up at
    // each call, because a tracing library may patch the class later.
    const value = new Proxy(found, {
      apply: (_, self, args) => interceptor((...given) => (isOwn ? found : inherited[name]!).apply(self, given), args),
    });
    Reflect.defineProperty(isOwn ? target : between, name, { value, writable: true, configurable: true });
  }
  Reflect.setPrototypeOf(target, between);
}
