/**
 * Keeps a method that the application replaces on a handler's client away from the real client behind it.
 *
 * Applications wrap `release` at each checkout to find leaks. Such a wrapper calls the method that it has replaced, which is ours and does
 * nothing, so on the real client it would leak the connection.
 *
 * Other properties do reach the real client, because they may describe its connection. That includes `query`: a wrapper may need the real
 * client as `this`, and one that a flag installs once for each connection would silently be missing from later checkouts.
 */
type Methods = Record<PropertyKey, unknown>;

/** The traps of a proxy that has `methods` instead of its target's methods of those names. `getOther` returns any other property. */
export class OwnMethods implements ProxyHandler<object> {
  readonly #original: Readonly<Methods>;
  readonly #current: Methods;
  readonly #getOther: (name: PropertyKey) => unknown;

  constructor(methods: Readonly<Methods>, getOther: (name: PropertyKey) => unknown) {
    this.#original = methods;
    this.#current = { ...methods };
    this.#getOther = getOther;
  }

  #isOwn(name: PropertyKey): boolean {
    return Object.hasOwn(this.#original, name);
  }

  get(_: object, name: PropertyKey): unknown {
    return this.#isOwn(name) ? this.#current[name] : this.#getOther(name);
  }

  set(target: object, name: PropertyKey, value: unknown, receiver: object): boolean {
    return Reflect.set(this.#isOwn(name) ? this.#current : target, name, value, receiver);
  }

  defineProperty(target: object, name: PropertyKey, descriptor: PropertyDescriptor): boolean {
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
