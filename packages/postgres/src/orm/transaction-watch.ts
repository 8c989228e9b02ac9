/**
 * Learns how a library's transaction ends, and whether it had written, from the responses that Postgres sends on its connection anyway.
 * A query of our own would not do: it would wait behind a running statement, delay the library's ROLLBACK, fail in an aborted transaction,
 * and appear in the application's log.
 */
import { isEmitter } from '../model/emitters.ts';
import { sqlState } from '../model/sql-state.ts';

/** The tag of a statement that has changed rows. A write inside a function or a WITH clause has the tag of a SELECT, and goes unnoticed. */
const writeTag = /^(?:INSERT \d+|UPDATE|DELETE|MERGE) [1-9]/;
/** A prepared transaction counts as committed, since its outcome is decided later, and perhaps on another connection. */
const commitTag = /^(?:COMMIT|PREPARE TRANSACTION)$/;
const constraintViolation = /^23/;

export interface TransactionEvents {
  /** Called when a statement has changed rows. */
  onWrite(): void;
  /** Called when a constraint has refused a write. */
  onRefusedWrite(): void;
  /** Called once, when the transaction is over or its connection has closed. */
  onEnd(isCommitted: boolean): void;
}

/** Watches the open transaction of a `pg` client. Returns `false` for any other object, such as a client of `pg-native`. No listener may throw. */
export function watchTransaction(client: unknown, events: TransactionEvents): boolean {
  const wire: unknown = Object(client).connection;
  if (!isEmitter(wire)) return false;
  const onTag = ({ text }: { readonly text: string }): void => {
    if (commitTag.test(text)) end(true);
    else if (writeTag.test(text)) events.onWrite();
  };
  const onError = (error: unknown): void => {
    if (constraintViolation.test(sqlState(error) ?? '')) events.onRefusedWrite();
  };
  const onReady = ({ status }: { readonly status: string }): void => {
    if (status === 'I') end(false);
  };
  const onClose = (): void => end(false);
  const end = (isCommitted: boolean): void => {
    wire.off('commandComplete', onTag).off('errorMessage', onError).off('readyForQuery', onReady).off('end', onClose);
    events.onEnd(isCommitted);
  };
  wire.on('commandComplete', onTag).on('errorMessage', onError).on('readyForQuery', onReady).on('end', onClose);
  return true;
}
