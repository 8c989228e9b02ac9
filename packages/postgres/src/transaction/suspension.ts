import { misuse, StoreError } from '../model/errors.ts';
import { Attempt } from '../session/attempt.ts';
import type { HandlerSession } from '../session/handler-session.ts';

/** What a suspension does to its transaction. */
export interface Suspendable {
  readonly session: HandlerSession;
  /** Rolls back, and gives up the connection and the pool slot. Never rejects. */
  leave(): Promise<void>;
  /** Begins again, as at first. */
  enter(): Promise<void>;
  /** Makes the application's statements reject with `fault`. */
  fail(fault: StoreError): void;
}

/** The time in which a handler works without its transaction: from its first external call to its first statement, or its end. */
export class Suspension {
  /** Why the transaction has not begun again; `null` if nothing has failed. */
  failure: unknown = null;
  readonly #transaction: Suspendable;
  readonly #running: Promise<unknown>[] = [];
  readonly #failed = Promise.withResolvers<void>();
  #left: Promise<unknown> | undefined;
  #resuming: Promise<void> | null = null;

  constructor(transaction: Suspendable) {
    this.#transaction = transaction;
  }

  /** Runs our last statements in the transaction, and leaves it even if they fail. */
  leaveAfter<T>(last: () => Promise<T>): Promise<T> {
    const leaving = last().finally(() => this.#transaction.leave());
    this.#left = leaving.catch(() => {});
    return leaving;
  }

  /** Runs work during which no connection may be held. Statements that are sent meanwhile wait for it. */
  during<T>(work: () => Promise<T>): Promise<T> {
    const running = work();
    this.#running.push(running.catch(() => {}));
    return running;
  }

  /** Resolves when the transaction has begun again, or has a fault. Never rejects. */
  resume(): Promise<void> {
    // Each would wait for the other.
    if (Attempt.isInCallOf(this.#transaction.session))
      this.#fail(
        misuse('the function of a call used the transaction', 'Return its result, and write it after the call'),
      );
    this.#resuming ??= this.#enter();
    return this.#resuming;
  }

  /** Resolves once the connection, if there is one, no longer changes. Never rejects. */
  async end(): Promise<void> {
    // A statement that comes now would be sent on a connection that is back in the pool.
    if (this.#resuming === null) this.#transaction.fail(notBegun());
    this.#resuming ??= Promise.resolve();
    await this.#left;
    await this.#resuming;
  }

  async #enter(): Promise<void> {
    await this.#left;
    await Promise.race([Promise.all(this.#running), this.#failed.promise]);
    if (this.failure === null) await this.#transaction.enter().catch((error: unknown) => this.#fail(error));
  }

  #fail(cause: unknown): void {
    this.failure ??= cause;
    this.#failed.resolve();
    this.#transaction.fail(cause instanceof StoreError ? cause : notBegun({ cause }));
  }
}

function notBegun(options: ErrorOptions = {}): StoreError {
  const message =
    'the transaction did not begin after a call, and the message is processed again. Let this error propagate';
  return new StoreError(message, { code: 'TRANSACTION_CLOSED', ...options });
}
