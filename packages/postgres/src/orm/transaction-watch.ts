/**
 * Learns how a library's transaction ends from the responses that Postgres sends on its connection anyway. A query of our own would not do:
 * it would wait behind a running statement, delay the library's ROLLBACK, fail in an aborted transaction, and appear in the application's log.
 */
import { isEmitter } from '../model/emitters.ts';

/** A prepared transaction counts as committed, since its outcome is decided later, and perhaps on another connection. */
const commitTag = /^(?:COMMIT|PREPARE TRANSACTION)$/;

/**
 * Watches the transaction of a `pg` client, and calls `onEnd` once, when it is over or its connection has closed. Returns `false` for any
 * other object, such as a client of `pg-native`. `onEnd` must not throw.
 */
export function watchTransaction(client: unknown, onEnd: (isCommitted: boolean) => void): boolean {
  const wire: unknown = Object(client).connection;
  if (!isEmitter(wire)) return false;
  const onTag = ({ text }: { readonly text: string }): void => {
    if (commitTag.test(text)) end(true);
  };
  const onReady = ({ status }: { readonly status: string }): void => {
    if (status === 'I') end(false);
  };
  const onClose = (): void => end(false);
  const end = (isCommitted: boolean): void => {
    wire.off('commandComplete', onTag).off('readyForQuery', onReady).off('end', onClose);
    onEnd(isCommitted);
  };
  wire.on('commandComplete', onTag).on('readyForQuery', onReady).on('end', onClose);
  return true;
}
