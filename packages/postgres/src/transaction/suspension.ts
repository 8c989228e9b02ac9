import { AsyncLocalStorage } from 'node:async_hooks';
import { DedupError, misuse } from '../model/errors.ts';

/** What a suspension does to its transaction. */
export interface Suspendable {
  /** Rolls back, and gives up the connection and the pool slot. Never rejects. */
  leave(): Promise<void>;
  /** Begins again, as at first. */
  enter(): Promise<void>;
  /** Makes the application's statements reject with `fault`. */
  fail(fault: DedupError): void;
}

const current = new AsyncLocalStorage<{ owner: Suspension | null }>();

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
    const inside: { owner: Suspension | null } = { owner: this };
    const running = current.run(inside, work);
    const end = (): void => {
      inside.owner = null;
    };
    this.#running.push(running.then(end, end));
    return running;
  }

  /** Resolves when the transaction has begun again, or has a fault. Never rejects. */
  resume(): Promise<void> {
    // Each would wait for the other.
    if (current.getStore()?.owner === this)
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
    this.#transaction.fail(cause instanceof DedupError ? cause : notBegun({ cause }));
  }
}

function notBegun(options: ErrorOptions = {}): DedupError {
  const message =
    'the transaction did not begin after a call, and the message is processed again. Let this error propagate';
  return new DedupError(message, { code: 'TRANSACTION_CLOSED', ...options });
}
