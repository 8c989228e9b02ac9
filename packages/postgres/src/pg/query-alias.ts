/**
 * Recognises a property of a client that holds `pg`'s own `query`, bound to that client. A bound function hides its `this`, and its name is
 * the same if it belongs to another pool, such as a replica's, whose statements must not enter the transaction.
 *
 * So the function is called while two of the client's properties throw. `pg` reads one of them before it queues a statement or sets its timer.
 * If that happens, the function is an alias, and nothing has been sent. Otherwise the call has simply done its work.
 */
export const isOwnQuery: unique symbol = Symbol('isOwnQuery');

const readFirst = ['connectionParameters', '_Promise'];
/** An alias is interrupted only once, since a tracer may record that as a failed statement. */
const aliases = new WeakSet<object>();
const interruption = new Error('sendonce sends this statement in its transaction instead');

function interrupt(): never {
  throw interruption;
}

/** A wrapper of `pg`'s `query` calls this before it acts, so that {@link invokeUnlessQuery} interrupts it as it would `pg`. */
export function yieldToProbe(client: object): void {
  Reflect.get(client, readFirst[0]!);
}

/** Returns {@link isOwnQuery} if `method` would send a statement to `client`, and otherwise the result of `invoke`, which calls it. */
export function invokeUnlessQuery(client: object, method: { readonly name: string }, invoke: () => unknown): unknown {
  const query: { readonly name: string } | undefined = Object.getPrototypeOf(client)?.query;
  if (method === query || aliases.has(method)) return isOwnQuery;
  if (query === undefined || method.name !== `bound ${query.name}`) return invoke();
  const saved = readFirst.flatMap((name) => {
    const descriptor = Object.getOwnPropertyDescriptor(client, name);
    return descriptor === undefined ? [] : [{ name, descriptor }];
  });
  for (const { name } of saved) Reflect.defineProperty(client, name, { get: interrupt });
  try {
    return invoke();
  } catch (error) {
    if (error !== interruption) throw error;
    aliases.add(method);
    return isOwnQuery;
  } finally {
    for (const { name, descriptor } of saved) Reflect.defineProperty(client, name, descriptor);
  }
}
