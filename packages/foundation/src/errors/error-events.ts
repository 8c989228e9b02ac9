import type { EventEmitter } from 'node:events';

const ignore = (): void => {};

/**
 * Keeps a dropped pg connection from ending the process, as an `error` event without a listener does. The pool emits one for an idle
 * connection. A client that is checked out emits its own, possibly before the promise of `connect()` has resolved. Nothing is hidden: the
 * pool replaces the connection, and statements on it reject.
 */
export function ignoreErrorEvents(pool: object): void {
  const emitter = pool as Partial<EventEmitter>;
  if (emitter.listeners?.('error').includes(ignore) !== false) return;
  emitter.on?.('error', ignore).on('acquire', ignoreErrorEvents);
}
