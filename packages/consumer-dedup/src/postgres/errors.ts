import {
  DedupError,
  InProgressError,
  LeaseLostError,
  networkCode,
  StoreSetupError,
  StoreUnavailableError,
} from '../model/errors.ts';
import {
  isLeaseLost,
  lockNotAvailable,
  ownRefusal,
  setupStates,
  sqlState,
  transactionAborted,
  wantsRetry,
} from './sql-state.ts';

/**
 * Maps errors of the store's own statements to this package's errors. Retriable database errors
 * pass unchanged.
 */
export function explain(cause: unknown): unknown {
  if (cause instanceof DedupError || wantsRetry(cause)) return cause;
  if (isLeaseLost(cause)) return leaseLost(cause);
  const state = sqlState(cause);
  if (state === lockNotAvailable) {
    return new InProgressError('another consumer is processing one of the keys', { cause });
  }
  if (state === ownRefusal) return new StoreSetupError((cause as Error).message, { cause });
  if (setupStates.has(state)) {
    return new StoreSetupError(
      `the deduplication tables are missing, outdated or inaccessible: ${(cause as Error).message}; run ensureSchema() or the migration, as a user with access to them`,
      { cause },
    );
  }
  if (state === transactionAborted) return transactionEnded(endedEarly, cause);
  return new StoreUnavailableError(
    `the database ${state === null ? `is unreachable${networkCode(cause)}` : `rejected the request (SQLSTATE ${state})`}; nothing was committed`,
    { cause },
  );
}

export const endedEarly =
  'the transaction ended before the handler did, most likely because a statement failed and the handler caught its error; nothing was committed. Rethrow the error, or run that statement in an inner transaction';

export function transactionEnded(message: string, cause?: unknown): DedupError {
  return new DedupError(message, { code: 'TRANSACTION_ENDED', cause });
}

export function leaseLost(cause: unknown): LeaseLostError {
  return new LeaseLostError(
    'the transaction was idle for leaseMs, so the database aborted it and released the claim; nothing was committed. Check for a blocked event loop or a network outage',
    { cause },
  );
}
