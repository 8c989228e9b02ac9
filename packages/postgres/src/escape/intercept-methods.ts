type Method = (...args: unknown[]) => unknown;
type Methods = Readonly<Record<string, Method>>;
export type Interceptor = (proceed: Method, args: unknown[]) => unknown;

const intercepted = new WeakSet<object>();

/**
 * Intercepts methods of one object, once. Inherited ones are overridden in a prototype in between, since a `connect` of a pool's own marks an
 * application that follows checkouts.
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
    // A proxy keeps the properties of a test's spy. An inherited method is looked up for each call, since tracing libraries patch the class.
    const value = new Proxy(found, {
      apply: (_, self, args) => interceptor((...given) => (isOwn ? found : inherited[name]!).apply(self, given), args),
    });
    Reflect.defineProperty(isOwn ? target : between, name, { value, writable: true, configurable: true });
  }
  Reflect.setPrototypeOf(target, between);
}
