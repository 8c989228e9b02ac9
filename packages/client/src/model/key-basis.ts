/**
 * A property of a typed event's value, and then of its record: the JSON from which the outbox derives a key instead of the value. From the
 * global registry, since the module that defines a topic may have its own copy of this package.
 */
export const keyBasis: unique symbol = Symbol.for('sendonce.key-basis');
