/**
 * After an SQL error, Postgres refuses every statement and the COMMIT with "current transaction is aborted". If the application has caught
 * the first error, that refusal is all that reaches the log and the dead letter. So each refusal gets a hint that names the first error.
 */
import { type StoreError, transactionEnded } from './errors.ts';
import { fullDiskOutage } from './full-disk.ts';
import { describeSqlError, isDataError, sqlState, transactionAborted } from './sql-state.ts';

const remedy =
  'Rethrow the error, or run that statement in an inner transaction of its own, such as sendonce.transaction';

/** Remembers the error that has aborted a transaction. */
export class AbortCause {
  /** The outage if the latest SQL error was a full disk. It outlasts a rollback to a savepoint, which an ORM makes before it rethrows. */
  fullDisk: StoreError | null = null;
  /** Is told of each SQL error. */
  listener: { noteError(error: unknown): void } | null = null;
  #hint: string | null = null;

  get isAborted(): boolean {
    return this.#hint !== null;
  }

  /** Records that a statement has failed. `autosave` is the value of that option, or `null` if the option does not apply to the statement. */
  noteFailure(error: unknown, autosave: boolean | null): void {
    this.noteError(error);
    if (sqlState(error) === transactionAborted) this.explain(error);
    else
      this.#hint ??= `an earlier statement has failed (${describeSqlError(error)}). ${remedy}${autosaveAdvice(error, autosave)}`;
  }

  /** Records whether an error may show an outage. Postgres's refusal after an earlier error says nothing about that. */
  noteError(error: unknown): void {
    const state = sqlState(error);
    if (state === null || state === transactionAborted) return;
    this.fullDisk = fullDiskOutage(error);
    this.listener?.noteError(error);
  }

  noteRollback(): void {
    this.#hint = null;
  }

  /** Adds the hint to Postgres's refusal, and to its message, which is the only part that every ORM passes on. Returns the same error. */
  explain(error: unknown): unknown {
    const refusal = error as { message: string; hint?: unknown };
    if (this.#hint === null || sqlState(error) !== transactionAborted || refusal.hint) return error;
    return Object.assign(refusal, { hint: this.#hint, message: `${refusal.message}: ${this.#hint}` });
  }
}

function autosaveAdvice(error: unknown, autosave: boolean | null): string {
  if (autosave) return '; autosave does not cover this error';
  return autosave === false && isDataError(error) ? ', or set the option autosave' : '';
}

/** Returns the error for a transaction that was over or aborted too early. `refusal` is the error by which Postgres has shown that. */
export function endedEarly(refusal?: unknown, cause: unknown = refusal): StoreError {
  const hint: unknown = sqlState(refusal) === transactionAborted && Object(refusal).hint;
  const why = hint
    ? `and nothing was committed, because ${hint}`
    : `most likely because a statement failed and its error was caught; nothing was committed. ${remedy}`;
  return transactionEnded(`the transaction ended before its function did, ${why}`, cause ?? undefined);
}
