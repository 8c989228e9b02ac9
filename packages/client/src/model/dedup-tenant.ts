/**
 * The property of a typed event's value that holds its topic's `dedup.tenant`. It is not enumerable, so that tests can compare events. The
 * symbol is global, since the module that defines a topic may have its own copy of this package.
 */
export const dedupTenant: unique symbol = Symbol.for('sendonce.dedup-tenant');
