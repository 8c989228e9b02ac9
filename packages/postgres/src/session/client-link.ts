/** The forms of `query` that `pg` has beyond text and values. */
export type Send = (query: unknown, values?: unknown) => Promise<unknown>;

type Methods = Readonly<Record<PropertyKey, (...args: readonly unknown[]) => unknown>>;

const listenerMethods = new Set<PropertyKey>(
  'on once addListener prependListener prependOnceListener off removeListener'.split(' '),
);

/**
 * The driver's client behind those that a handler is given. It changes when a suspended transaction begins again, and the handler's listeners
 * move with it: Prisma adds one before its first statement, and removes it after its last.
 */
export class ClientLink {
  client!: object;
  /** Only with `pg`. */
  send: Send | undefined;
  #isDetached = false;
  #listenerCalls: (readonly [method: PropertyKey, args: readonly unknown[]])[] | undefined;

  get isDetached(): boolean {
    return this.#isDetached;
  }

  attach(client: object, send?: Send): void {
    this.client = client;
    this.send = send;
    this.#isDetached = false;
    if (this.#listenerCalls === undefined) return;
    for (const [method, args] of this.#listenerCalls) (client as Methods)[method]!(...args);
  }

  /** The client is going back to the pool. */
  detach(): void {
    this.#isDetached = true;
    for (const [, args] of this.#listenerCalls ?? []) (this.client as Methods).removeListener!(...args);
  }

  /** Calls a method other than `query`. */
  invoke(method: PropertyKey, args: readonly unknown[]): unknown {
    if (listenerMethods.has(method)) {
      this.#listenerCalls = [...(this.#listenerCalls ?? []), [method, args]];
      if (this.#isDetached) return this.client;
    }
    return (this.client as Methods)[method]!(...args);
  }
}
