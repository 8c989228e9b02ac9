import { type StoreError, transactionEnded } from '../model/errors.ts';
import { sqlState, transactionAborted } from '../model/sql-state.ts';
import { onPrimary, type Statement } from '../model/statement.ts';

/**
 * The commit guard makes Postgres reject any COMMIT but sendonce's own, so that the application cannot commit an idempotency key or a
 * published event with half an effect.
 *
 * The guard is a cursor WITH HOLD whose query always fails. COMMIT runs the query of every such cursor that is open, so while the guard is
 * open, a COMMIT fails and the transaction rolls back. PREPARE TRANSACTION refuses such a cursor outright. We close the guard just before
 * our own COMMIT, in the same request. Closing succeeds only in the transaction that declared the guard, which proves that the transaction
 * we commit is still the one that claimed the key.
 *
 * Unlike a deferred trigger, the guard needs no schema object, writes nothing, and ignores SET CONSTRAINTS. It never outlives the
 * transaction, so it works behind PgBouncer.
 */
export const guardCursor = 'sendonce_commit_guard';

/**
 * Declaring the cursor takes the transaction's snapshot. The snapshot must be newer than the deduplicator's table lock (`Opening.lock`), so
 * this statement must follow that lock.
 */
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

/** Whether a statement on the commit guard failed because that cursor is gone, which means that its transaction is over. */
export function isGuardGone(error: unknown): boolean {
  return sqlState(error) === '34000';
}

/** Whether the commit guard could not be closed because its transaction is over or aborted. */
export function isGuardRefusal(error: unknown): boolean {
  return isGuardGone(error) || sqlState(error) === transactionAborted;
}

export function endedByHandler(): StoreError {
  return transactionEnded(
    'your code ended the transaction in a way that cannot become a savepoint; nothing was committed. Send BEGIN, COMMIT and ROLLBACK as SQL text through the client that it is given',
  );
}
