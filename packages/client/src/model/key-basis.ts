/**
 * The property that holds the JSON from which the outbox derives an idempotency key, in place of the record's value. It is set on a typed
 * event's value, and copied to its record. The symbol is global, since the module that defines a topic may have its own copy of this
 * package.
 */
export const keyBasis: unique symbol = Symbol.for('sendonce.key-basis');

/** The property of a typed event's value that holds its JSON without the schema's defaults, if it has any. It counts only with a {@link keyBasis}. */
export const inputJson: unique symbol = Symbol.for('sendonce.input-json');

const readBasis = Symbol('readBasis');

// All values share this getter. V8 stores getters in the old generation, so one for each value would keep it until a full garbage collection.
function currentBasis(this: { readonly [readBasis]?: () => string | undefined }): string | undefined {
  return this[readBasis]?.();
}

/**
 * Makes the JSON of `keyed` the {@link keyBasis} of `value`. If the application changes the value later, that JSON no longer describes it.
 * The property is then `undefined`, and the outbox uses the changed value. `input` is the value without its defaults.
 */
export function setKeyBasis(value: object, keyed: object, input: object): void {
  const [json, basis] = [JSON.stringify(value), JSON.stringify(keyed)];
  const read = (): string | undefined => (JSON.stringify(value) === json ? basis : undefined);
  // A proxy around the value may wrap a property only if it is writable.
  Object.defineProperty(value, readBasis, { value: read, writable: true });
  Object.defineProperty(value, keyBasis, { get: currentBasis });
  const withoutDefaults = input === value ? json : input === keyed ? basis : JSON.stringify(input);
  if (withoutDefaults !== json) Object.defineProperty(value, inputJson, { value: withoutDefaults });
}
