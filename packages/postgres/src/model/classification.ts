/** Turns the driver's errors for sendonce's own statements into errors that say what happened and what to do. */
import { endedEarly } from './abort-cause.ts';
import { DevDatabaseError } from './dev-database-error.ts';
import {
  LeaseLostError,
  networkCode,
  quotingSetupError,
  StoreError,
  StoreSetupError,
  StoreUnavailableError,
} from './errors.ts';
import { fullDiskOutage } from './full-disk.ts';
import { insufficientPrivilege, isLeaseLost, sqlState, transactionAborted, wantsRetry } from './sql-state.ts';

/** Wraps a driver's error in the matching `StoreError`. An error that asks for a retry of the transaction is returned unchanged. */
export function explain(cause: unknown): unknown {
  if (cause instanceof StoreError || wantsRetry(cause)) return cause;
  if (cause instanceof DevDatabaseError) return new StoreSetupError(cause.message, { cause });
  if (isLeaseLost(cause)) return leaseLost(cause);
  const state = sqlState(cause);
  if (state === insufficientPrivilege) return quotingSetupError(missingPrivilege, cause);
  if (state === transactionAborted) return endedEarly(cause);
  return (
    fullDiskOutage(cause) ??
    new StoreUnavailableError(
      `the database ${state === null ? `is unreachable${networkCode(cause)}` : `rejected the request (SQLSTATE ${state})`}; nothing was committed`,
      { cause },
    )
  );
}

export function missingPrivilege(quote: string): string {
  return `the database role lacks a privilege: ${quote}; grant it, or have the tables' owner run sendonce migrate --grant ROLE`;
}

export function leaseLost(cause: unknown): LeaseLostError {
  return new LeaseLostError(
    'the transaction got no keep-alive for leaseMs, so the database aborted it; nothing was committed. Check for a blocked event loop or a network outage',
    { cause },
  );
}
