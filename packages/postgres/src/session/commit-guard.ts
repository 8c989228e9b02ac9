import { type StoreError, transactionEnded } from '../model/errors.ts';
import { sqlState, transactionAborted } from '../model/sql-state.ts';
import { onPrimary, type Statement } from '../model/statement.ts';

/**
 * The commit guard has the database enforce that only we commit a claim or an event. COMMIT runs the query of every open cursor
 * WITH HOLD, and this one fails, so the transaction rolls back; PREPARE TRANSACTION refuses such a cursor outright. We close
 * the cursor in the same request as our COMMIT. That succeeds only in the transaction that declared it, which proves that the claim
 * is in the transaction that commits.
 *
 * Unlike a deferred trigger it needs no schema object, writes nothing, and ignores SET CONSTRAINTS. It never outlives the transaction,
 * so it works behind PgBouncer.
 */
export const guardCursor = 'sendonce_commit_guard';

/** Declaring the cursor takes the transaction's snapshot, so this must follow the deduplicator's table lock (`Opening.lock`). */
export const declareGuard: Statement = {
  sql: `DECLARE ${guardCursor} NO SCROLL CURSOR WITH HOLD FOR SELECT pg_catalog.current_setting('sendonce: only sendonce may commit this transaction')`,
  isFrequent: true,
};
export const closeGuard: Statement = { sql: `CLOSE ${guardCursor}`, isFrequent: true };
export const findGuard: Statement = {
  sql: `${onPrimary} SELECT 1 FROM pg_catalog.pg_cursors WHERE name = '${guardCursor}'`,
};
/** A statement without effect that fails if the guard's transaction is over or aborted. */
export const touchGuard: Statement = { sql: `MOVE 0 FROM ${guardCursor}` };

/** Whether a statement on the guard failed because its transaction is over. */
export function isGuardGone(error: unknown): boolean {
  return sqlState(error) === '34000';
}

/** Whether the guard could not be closed because its transaction is over or aborted. */
export function isGuardRefusal(error: unknown): boolean {
  return isGuardGone(error) || sqlState(error) === transactionAborted;
}

export function endedByHandler(): StoreError {
  return transactionEnded(
    'your code ended the transaction in a way that cannot become a savepoint; nothing was committed. Send BEGIN, COMMIT and ROLLBACK as SQL text through the client that it is given',
  );
}
