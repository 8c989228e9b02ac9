import { SendonceError } from '@sendonce/kafka-protocol/common';
import { StoreError } from '../model/errors.ts';
import { onPrimary, type Row, type Statement } from '../model/statement.ts';
import { safeSearchPath } from '../schema/names.ts';
import type { HandlerSession } from '../session/handler-session.ts';
import type { IsolationLevel } from '../session/transaction-control.ts';

/** How a transaction whose handler may make external calls begins again after them. */
export interface Reopening {
  /** Calls the transaction's `begin`, and rejects if it must not go on. */
  begin(): Promise<void>;
  /** Those that `begin` writes. */
  readonly tables: readonly string[];
  /** The database's. */
  readonly defaultLevel: IsolationLevel | null;
}

/** What a suspension does to its transaction. */
export interface Suspendable {
  readonly session: HandlerSession;
  readonly tables: readonly string[];
  /** Runs our last statements, rolls back, and gives up the connection and the pool slot. Resolves to the rows of the last one. */
  rollBack(last: readonly Statement[]): Promise<readonly Row[]>;
  beginAgain(): Promise<void>;
  /** Makes the application's statements reject with `fault`. */
  fail(fault: StoreError): void;
}

/** A time in which calls overlap. */
interface CallPeriod {
  runningCalls: number;
  /** Resolves to whether the handler had only read. */
  readonly suspended: Promise<boolean>;
  end(): void;
}

/** Lets a handler that has only read do without its transaction, from an external call to its next statement or its end. */
export class Suspension {
  /** Why the transaction has not begun again; `null` if nothing has failed. */
  failure: unknown = null;
  readonly #transaction: Suspendable;
  #isOpen: boolean;
  #isOver = false;
  #period: CallPeriod | null = null;
  /** The last change of the connection. Never rejects. */
  #transition: Promise<unknown> | undefined;

  constructor(transaction: Suspendable, isOpen: boolean) {
    this.#transaction = transaction;
    this.#isOpen = isOpen;
  }

  get runningWrites(): Promise<void> | null {
    const { session } = this.#transaction;
    return this.#period === null && session.reads!.obstacle !== null ? session.running : null;
  }

  admit(name: string): void {
    const { session } = this.#transaction;
    session.throwIfFailed();
    if (session.reads!.obstacle !== null) throw tooLate(name, session.reads!.obstacle);
  }

  /** Runs a call after the statements that were sent before it, and before later ones. */
  async during<T>(name: string, work: () => Promise<T>): Promise<T> {
    this.#period ??= this.#startPeriod();
    const period = this.#period;
    period.runningCalls++;
    try {
      if (await period.suspended) return await work();
      const error = tooLate(name, 'a write or a lock');
      this.#stop(error);
      throw error;
    } finally {
      if (--period.runningCalls === 0) {
        this.#period = null;
        period.end();
      }
    }
  }

  /** Resolves when the transaction is open, or has a fault. Never rejects. */
  resume(): Promise<unknown> | undefined {
    if (!this.#isOpen && !this.#isOver) {
      this.#isOpen = true;
      this.#transition = this.#beginAgain().catch((error: unknown) => this.fail(error));
    }
    return this.#transition;
  }

  /** Resolves once the connection, if there is one, no longer changes. Never rejects. */
  end(): Promise<unknown> | undefined {
    // A statement that comes now would be sent on a connection that is back in the pool.
    if (!this.#isOpen) this.#stop();
    this.#isOver = true;
    return this.#transition;
  }

  /** The transaction rejects with `cause`, whatever the handler makes of it. */
  fail(cause: unknown): void {
    this.failure ??= cause;
    this.#stop(cause);
  }

  #stop(cause?: unknown): void {
    const message = 'the transaction could not begin, so nothing is committed. Let this error propagate';
    this.#isOver = true;
    this.#transaction.fail(
      cause instanceof StoreError ? cause : new StoreError(message, { code: 'TRANSACTION_CLOSED', cause }),
    );
  }

  #startPeriod(): CallPeriod {
    const { promise, resolve } = Promise.withResolvers<void>();
    const suspended = this.#transaction.session.pause(promise).then(() => {
      if (!this.#isOpen || this.#isOver) return true;
      const rollingBack = this.#rollBack();
      this.#transition = rollingBack.catch((error: unknown) => this.fail(error));
      return rollingBack;
    });
    return { runningCalls: 0, suspended, end: resolve };
  }

  async #rollBack(): Promise<boolean> {
    const { session, tables, rollBack } = this.#transaction;
    this.#isOpen = false;
    return (await rollBack(session.reads!.isEmpty ? [] : selectLocks(tables))).length === 0;
  }

  async #beginAgain(): Promise<void> {
    const { session, beginAgain } = this.#transaction;
    await beginAgain();
    const reads = session.reads!;
    // In a new run the calls are recorded, and rollBack the transaction whole. A failed statement also fails there, for the handler to see.
    if (!reads.isEmpty && !(await reads.repeat().catch(() => false))) throw readsChanged();
  }
}

/** Postgres judges what was only a read: a write or a row lock, also in a function, has taken a stronger lock on its table. */
function selectLocks(ownTables: readonly string[]): Statement[] {
  const sql = `${onPrimary} SELECT 1 FROM pg_locks WHERE pid = pg_backend_pid() AND mode NOT IN ('AccessShareLock', 'SIReadLock')
AND (locktype = 'advisory' OR relation <> ALL ('{${ownTables.map((name) => JSON.stringify(name))}}'::regclass[])
  AND (SELECT relkind FROM pg_class WHERE oid = relation) NOT IN ('i', 't')) LIMIT 1`;
  return [{ sql: `SET LOCAL search_path = ${safeSearchPath}` }, { sql }];
}

function tooLate(name: string, obstacle: string): SendonceError {
  return new SendonceError(
    `The call "${name}" comes after ${obstacle}, and would hold the handler's transaction open. Make calls before that, or publish an event whose handler makes this call.`,
    { code: 'CALL_MISUSED' },
  );
}

/** In the form of Postgres's serialization failure, after which the handler runs again. */
function readsChanged(): Error {
  const error = new Error('rows that the handler read before a call have changed');
  return Object.assign(error, { code: '40001', severity: 'ERROR' });
}
