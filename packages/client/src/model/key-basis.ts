/**
 * The property that holds the JSON from which the outbox derives an idempotency key, in place of the record's value. It is set on a typed
 * event's value, and copied to its record. The symbol is global, since the module that defines a topic may have its own copy of this
 * package.
 */
export const keyBasis: unique symbol = Symbol.for('sendonce.key-basis');
