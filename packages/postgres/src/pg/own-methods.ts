/**
 * Keeps a method that the application replaces on a handler's client away from the real client behind it.
 *
 * Applications wrap `release` at each checkout to find leaks. Such a wrapper calls the method that it has replaced, which is ours and does
 * nothing, so on the real client it would leak the connection.
 *
 * A wrapper of `query` that calls ours would wait for itself on the real client. So it stays here too, if the application has read our `query`
 * without calling it, and the wrapper has no `this`, through which it could expect the real client. Properties that the application adds beside
 * it stay with it: a flag that says "wrapped" must not reach later checkouts, which lack the wrapper.
 *
 * Other properties do reach the real client, because they may describe its connection. So does any other `query`, which presumably calls `pg`'s
 * own method. Here, that would send statements past the session.
 *
 * A wrapper that stays here may call `pg`'s own method all the same, since a check such as `typeof client.query` also reads ours. If it finds that
 * method under another name on the client, such as `rawQuery`, it gets ours instead (see query-alias.ts). If it holds the real client in a
 * variable, its statements bypass the session, and four things keep them from committing by themselves. A deferred BEGIN is sent at once. They
 * may neither end the transaction nor write beside it (see bypass-guard.ts). The connection is closed if the transaction ends all the same, and
 * after a rollback. Before an external call, Postgres is asked whether the handler has written.
 *
 * In a handler or transaction, a spy on a client's `query`, or a wrapper that uses `this`, hangs if it calls the method that it has
 * replaced. sendonce logs `SENDONCE_WAITS_FOR_ITSELF`. Wrap `query` with an arrow function, or in the pool's `connect` event.
 *
 * In a handler, some changes to a client last for only one checkout: an arrow function that wraps the previous `query`, the properties that
 * you add beside it, and any wrapper of `release` or `end`. Any other property goes to the connection, which all of the handler's clients
 * share. Make lasting changes in the pool's `connect` event.
 */
type Methods = Record<PropertyKey, unknown>;

const arrowFunction = /^(?:async\s*)?(?:\(|[\w$]+\s*=>)/;

/**
 * Whether the value is a function that neither sees its caller's `this` nor names `pg`'s own method. A proxy, such as a spy, hides its text, and
 * so does not count.
 */
function needsNoRealClient(value: unknown): boolean {
  if (typeof value !== 'function') return false;
  const text = Function.prototype.toString.call(value);
  if (text.includes('prototype.query')) return false;
  return arrowFunction.test(text) || !/\bthis\b|\[native code]/.test(text);
}

/**
 * The traps of a proxy that has `methods` instead of its target's methods of those names. `getOther` returns any other property.
 * `onWrap` is called when the application replaces `query`, and is told whether that reaches the target.
 */
export class OwnMethods implements ProxyHandler<object> {
  readonly #original: Methods;
  readonly #current: Methods;
  readonly #getOther: (name: PropertyKey) => unknown;
  readonly #onWrap: (isShared: boolean) => void;
  /** The properties that the application has added to the real client through this proxy. */
  #added: PropertyKey[] | undefined;
  /** How often the application has read our `query` without calling it since. */
  #heldQueries = 0;

  constructor(methods: Methods, getOther: (name: PropertyKey) => unknown, onWrap: (isShared: boolean) => void) {
    this.#original = methods;
    this.#current = { ...methods };
    this.#getOther = getOther;
    this.#onWrap = onWrap;
  }

  /** Must be called at each call of our `query`. */
  noteQuery(): void {
    if (this.#heldQueries > 0) this.#heldQueries--;
  }

  /** Whether the application has read the wrapper that stays on this proxy, and the wrapper has yet to call our `query`. */
  get isInWrapper(): boolean {
    return this.#heldQueries > 0 && this.#isOwn('query');
  }

  #isOwn(name: PropertyKey): boolean {
    return Object.hasOwn(this.#original, name);
  }

  /** Makes a property this proxy's own. Deleting it later restores `original`. */
  #keep(name: PropertyKey, original: unknown, current: unknown = original): void {
    this.#original[name] = original;
    this.#current[name] = current;
  }

  /** Decides whether a property that the application is about to define stays on this proxy, or goes to the real client. */
  #place(target: object, name: PropertyKey, value: unknown): void {
    if (name !== 'query') {
      if (name in target) return;
      if (this.#isOwn('query')) this.#keep(name, undefined);
      else this.#added = [...(this.#added ?? []), name];
    } else if (this.#heldQueries > 0 && needsNoRealClient(value)) {
      this.#keep(name, this.#getOther(name));
      for (const added of this.#added ?? []) {
        const flag: unknown = Reflect.get(target, added);
        if (Reflect.deleteProperty(target, added) && flag !== undefined) this.#keep(added, undefined, flag);
      }
      this.#heldQueries = 0;
      this.#onWrap(false);
    } else this.#onWrap(true);
  }

  get(_: object, name: PropertyKey): unknown {
    if (name === 'query') this.#heldQueries++;
    return this.#isOwn(name) ? this.#current[name] : this.#getOther(name);
  }

  set(target: object, name: PropertyKey, value: unknown, receiver: object): boolean {
    return Reflect.set(this.#isOwn(name) ? this.#current : target, name, value, receiver);
  }

  defineProperty(target: object, name: PropertyKey, descriptor: PropertyDescriptor): boolean {
    if (!this.#isOwn(name)) this.#place(target, name, descriptor.value);
    return Reflect.defineProperty(this.#isOwn(name) ? this.#current : target, name, descriptor);
  }

  deleteProperty(target: object, name: PropertyKey): boolean {
    if (!this.#isOwn(name)) return Reflect.deleteProperty(target, name);
    return Reflect.defineProperty(this.#current, name, { value: this.#original[name], writable: true });
  }

  getOwnPropertyDescriptor(target: object, name: PropertyKey): PropertyDescriptor | undefined {
    const real = Reflect.getOwnPropertyDescriptor(target, name);
    // A proxy must report a property that its target has defined permanently.
    if (!this.#isOwn(name) || real?.configurable === false) return real;
    return Reflect.getOwnPropertyDescriptor(this.#current, name);
  }
}
