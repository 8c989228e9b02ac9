/**
 * An event's dead letters share its idempotency key, so a group that reads them would skip all but the first. That is right if a replay has
 * failed in the same way, since the group would refund twice. But a new failure is news. So the first replay notes the first dead letter's
 * error code in this header, and a later dead letter with another code gets a key of its own for that code.
 */
export const firstCodeHeader = 'sendonce-first-code';

/**
 * If such a group fails on that later dead letter, its own dead letter replaces the `parked-` headers. This header then keeps the code that
 * they had, so that the replay has the same key.
 */
export const laterCodeHeader = 'sendonce-later-code';
