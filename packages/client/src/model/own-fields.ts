/**
 * `Object.hasOwn` for the name of a `for…in` loop. V8 compiles this form away there, which makes such a loop three times as fast as one
 * with `Object.hasOwn` or over `Object.keys`.
 */
export function isOwn(holder: object, name: string): boolean {
  // biome-ignore lint/suspicious/noPrototypeBuiltins: V8 does not recognise `Object.hasOwn`.
  return Object.prototype.hasOwnProperty.call(holder, name);
}

/** Adds a field to a new object, even one named `__proto__`, whose assignment would change the prototype. */
export function setField(holder: Record<string, unknown>, name: string, value: unknown): void {
  if (name !== '__proto__') holder[name] = value;
  else Object.defineProperty(holder, name, { value, enumerable: true, writable: true, configurable: true });
}
