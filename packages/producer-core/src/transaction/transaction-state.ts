// See rules X1 (a failed send aborts its transaction) and X2 (a commit is never replaced by an abort).
/**
 * - `idle`: no transaction; the next one may begin.
 * - `beginning`: completing what the previous one left unconfirmed.
 * - `open`: accepts records.
 * - `settling`: a commit was requested and waits for all sends.
 * - `abortOnly`: a send failed or it timed out, so it can only be aborted.
 * - `ending`: EndTxn is in flight.
 * - `unclear`: EndTxn was not confirmed in time.
 * - `stopped`: the producer was fenced or closed.
 */
export type TransactionState =
  'idle' | 'beginning' | 'open' | 'settling' | 'abortOnly' | 'ending' | 'unclear' | 'stopped';

const transitions: Readonly<Record<TransactionState, readonly TransactionState[]>> = {
  idle: ['beginning', 'stopped'],
  beginning: ['open', 'idle', 'unclear', 'stopped'],
  open: ['settling', 'abortOnly', 'stopped'],
  settling: ['ending', 'abortOnly', 'idle', 'stopped'],
  abortOnly: ['ending', 'idle', 'stopped'],
  // Back to `abortOnly`: the coordinator said that it can't be committed.
  ending: ['idle', 'abortOnly', 'unclear', 'stopped'],
  unclear: ['beginning', 'stopped'],
  stopped: [],
};

/** @throws {Error} when there is no way from one to the other: a bug of ours. */
export function transactionMoves(from: TransactionState, to: TransactionState): TransactionState {
  if (!transitions[from].includes(to)) throw new Error(`A transaction can't go from ${from} to ${to}`);
  return to;
}
