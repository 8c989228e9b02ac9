/** Returns an object whose members are those of `current()` at each use, except for `own`. It is no proxy, so a test's spies work on it. */
export function following<T extends object>(current: () => T, own: Partial<T> = {}): T {
  const standIn = Object.create(Object.getPrototypeOf(current()), Object.getOwnPropertyDescriptors(own));
  for (let level = current(); Object.getPrototypeOf(level) !== null; level = Object.getPrototypeOf(level)) {
    for (const key of Reflect.ownKeys(level)) {
      if (key === 'constructor' || Object.hasOwn(standIn, key)) continue;
      const { value, enumerable = false } = Object.getOwnPropertyDescriptor(level, key)!;
      const get = (): unknown => Reflect.get(current(), key);
      const call = (...args: unknown[]): unknown => Reflect.apply(get() as () => unknown, current(), args);
      const member = typeof value === 'function' ? { value: call, writable: true } : { get };
      Object.defineProperty(standIn, key, { ...member, enumerable, configurable: true });
    }
  }
  return standIn;
}

/** Returns the members with which a stand-in is closed. */
export function closingWith<Options>(close: (options?: Options) => Promise<void>): {
  close: typeof close;
  [Symbol.asyncDispose](): Promise<void>;
} {
  return { close, [Symbol.asyncDispose]: () => close() };
}

/** Copies a service's options with some changes. They may be an instance of a class, whose getters a spread would lose. */
export function withOptions<T extends object>(given: T, changes: object): T {
  const members = { ...Object.getOwnPropertyDescriptors(given), ...Object.getOwnPropertyDescriptors(changes) };
  return Object.create(Object.getPrototypeOf(given), members);
}
