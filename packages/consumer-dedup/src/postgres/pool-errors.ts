import { EventEmitter } from 'node:events';

/**
 * Keeps a dropped connection from ending the process, as an `error` event without a listener does. The pool emits one for an idle
 * connection. A client that is checked out emits its own, possibly before the promise of `connect()` has resolved. Nothing is hidden: the
 * pool replaces the connection, and statements on it reject.
 */
export function listenForErrors(pool: object): void {
  if (listenOnce(pool)) pool.on('acquire', listenOnce);
}

function listenOnce(emitter: object): emitter is EventEmitter {
  if (!(emitter instanceof EventEmitter) || emitter.listeners('error').includes(ignore)) return false;
  emitter.on('error', ignore);
  return true;
}

function ignore(): void {}
