const registryKey = Symbol.for('@sendonce/shared-state');

/**
 * Returns the value that the first copy of sendonce in this process has offered under `name`, which is `own` if this copy is the first. Call
 * it while a module loads.
 *
 * A module's variables are not unique in a process. Next.js evaluates a package once for routes, once for pages and once for
 * `instrumentation.ts`, and hot reloading and a test runner's module reset evaluate it again. Other versions get the value too, so a value
 * whose shape changes needs a new name.
 */
export function sharedByCopies<Value>(name: string, own: Value): Value {
  // The values are in a map because Jest deletes the properties of objects that a test file leaves on the global object.
  const registry: Map<string, unknown> = Reflect.get(globalThis, registryKey) ?? new Map();
  Reflect.defineProperty(globalThis, registryKey, { value: registry, configurable: true });
  if (!registry.has(name)) registry.set(name, own);
  return registry.get(name) as Value;
}
