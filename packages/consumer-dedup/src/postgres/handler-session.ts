import { setImmediate } from 'node:timers/promises';
import { DedupError } from '../model/errors.ts';
import { isOutboxProbe } from '../run/handler-call.ts';
import { withTimeout } from '../run/timeout.ts';
import {
  InnerTransactions,
  IsolationLevelRequired,
  misuse,
  type Sender,
  type Translation,
  unsupported,
} from './inner-transactions.ts';
import { wantsRetry } from './sql-state.ts';
import { type Control, type IsolationLevel, type Statement, statementsOf } from './transaction-control.ts';

/**
 * The method of a handler's client that gives a further one, in the form of `pg`'s, for the same handler call. The inner transactions of
 * these clients are kept apart.
 */
export const connectKey: unique symbol = Symbol.for('@sendonce/consumer-dedup/connect');

/** What a handler's session needs of its transaction. */
export interface TransactionConnection {
  /** Why nothing more may be sent: the connection is dead, or the transaction is over. */
  readonly fault: DedupError | null;
  /** Runs statements on the handler's behalf, so without a timeout. Resolves to the rows of the last one. */
  exec(sql: string): Promise<readonly Readonly<Record<string, unknown>>[]>;
  /** Waits for everything that was sent, and brings {@link fault} up to date. Never rejects. */
  verify(): Promise<void>;
  /** Gives up a connection that is blocked by the handler. `cause` becomes the {@link fault}. */
  abandon(cause: DedupError): void;
}

const rollbackTo = /\brollback\b.*\bto\b/is;

/** SQL text from the handler, in a driver's terms. */
export interface TextRequest<Result> {
  readonly sql: string;
  /** Sends the request as it is, or only one statement of its text. */
  send(statement?: string): Promise<Result>;
  /** The result of a transaction control statement with this command tag. */
  emulate(command: string): Result;
  /** The result of the request, from those of its statements. */
  combine(results: readonly Result[]): Result;
}

/**
 * One handler call's use of the deduplication transaction. Runs its statements one at a time, turns its transactions into savepoints,
 * and knows at the end whether its work may commit.
 */
export class HandlerSession {
  /** Whether a statement failed, or its result is not known. */
  mayHaveAborted = false;
  /** By its own statement, not through an inner transaction. Errs on the side of `true`. */
  hasRolledBackToSavepoint = false;
  readonly #connection: TransactionConnection;
  readonly #inner: InnerTransactions;
  #queue: Promise<void> = Promise.resolve();
  #queued = 0;
  #queuedBegins = 0;
  #closed = false;
  #failure: unknown = null;
  /** A serialization failure or a deadlock. */
  #conflict: unknown = null;

  constructor(connection: TransactionConnection, isolationLevel: IsolationLevel) {
    this.#connection = connection;
    this.#inner = new InnerTransactions(isolationLevel);
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Why the handler's work must not commit, or `null`. Final once {@link close} has resolved. */
  get failure(): unknown {
    return this.#connection.fault ?? this.#failure ?? this.#inner.unfinished;
  }

  /** What calls for a new transaction if this one fails, or `null`. The session sees it first, so it does not matter how an ORM wraps it. */
  get retryCause(): unknown {
    return this.#failure instanceof IsolationLevelRequired ? this.#failure : this.#conflict;
  }

  /** Whether the database may be working on a statement of the handler. */
  get busy(): boolean {
    return this.#queued > 0;
  }

  run<Result>(sender: Sender, request: TextRequest<Result>): Promise<Result> {
    if (this.#closed) return Promise.reject(this.#lateStatement());
    if (isOutboxProbe(request.sql, this)) return Promise.resolve(request.emulate('SELECT'));
    const statements = statementsOf(request.sql);
    const attributed = this.#attribute(sender);
    this.hasRolledBackToSavepoint ||= rollbackTo.test(request.sql);
    const begins = statements.some(({ control }) => control?.kind === 'begin') ? 1 : 0;
    this.#queuedBegins += begins;
    return this.#enqueue(false, async () => {
      try {
        const parts = dependsOnEscapes(request.sql) ? await this.#splitAsServer(request.sql) : statements;
        if (!hasControl(parts)) return await this.#send(attributed, () => request.send());
        const results: Result[] = [];
        for (const { sql, control } of parts) {
          if (control === null) results.push(await this.#send(attributed, () => request.send(sql)));
          else results.push(request.emulate(await this.#control(sender, control)));
        }
        return request.combine(results);
      } finally {
        this.#queuedBegins -= begins;
      }
    });
  }

  /**
   * Runs a request that cannot be rewritten, such as a cursor, and checks afterwards that the transaction survived it. `sql` is its text,
   * as far as known. Throws at once if it must not be sent.
   */
  runOpaque<Result>(sender: Sender, sql: string, send: () => Promise<Result>): Promise<Result> {
    if (this.#closed) throw this.#lateStatement();
    if (hasControl(statementsOf(sql)))
      throw this.#fail(unsupported('transaction control in a cursor or a query object'));
    const attributed = this.#attribute(sender);
    this.hasRolledBackToSavepoint ||= rollbackTo.test(sql);
    return this.#enqueue(true, () => this.#send(attributed, send));
  }

  /** Refuses further statements, and waits for those that the handler did not await. Never rejects. */
  async close(timeoutMs: number): Promise<void> {
    this.#closed = true;
    if (!this.busy) return;
    try {
      await withTimeout(this.#queue, timeoutMs, 'a statement');
      // Code that awaited one of them may send the next one now, which shows that the handler's work is incomplete.
      await setImmediate();
    } catch {
      this.#connection.abandon(
        misuse('a statement was still running after the handler returned', 'Await every query and close every cursor'),
      );
    }
  }

  /** Whoever sends a statement while a BEGIN is pending has not awaited that BEGIN, and may not belong to its transaction. */
  #attribute(sender: Sender): Sender | null {
    return this.#queuedBegins === 0 ? sender : null;
  }

  #enqueue<Result>(alwaysVerify: boolean, task: () => Promise<Result>): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>();
    const turn = async (): Promise<void> => {
      let verify = alwaysVerify;
      try {
        resolve(await task());
      } catch (error) {
        if (!(error instanceof DedupError)) verify = true;
        if (wantsRetry(error)) this.#conflict = error;
        reject(error);
      }
      // Nothing may be sent outside the transaction, where it would commit by itself.
      this.mayHaveAborted ||= verify;
      if (verify) await this.#connection.verify();
      this.#queued--;
    };
    this.#queue = this.#queued++ === 0 ? turn() : this.#queue.then(turn);
    return promise;
  }

  #send<Result>(sender: Sender | null, send: () => Promise<Result>): Promise<Result> {
    this.#throwIfFailed();
    this.#inner.noteStatement(sender);
    return send();
  }

  /** Resolves to the command tag. */
  async #control(sender: Sender, control: Control): Promise<string> {
    // Everything will be rolled back. An error here would replace the one that the handler is about to throw.
    if (control.kind === 'rollback' && (this.#connection.fault ?? this.#failure) !== null) return 'ROLLBACK';
    this.#throwIfFailed();
    let translation: Translation;
    try {
      translation = this.#inner.translate(sender, control);
    } catch (error) {
      throw this.#fail(error);
    }
    const { command, sql, done, failure } = translation;
    if (failure !== undefined) this.#fail(failure);
    if (sql !== null) await this.#connection.exec(sql);
    done?.();
    return command;
  }

  async #splitAsServer(sql: string): Promise<readonly Statement[]> {
    const [row] = await this.#connection.exec('SHOW standard_conforming_strings').catch(() => []);
    return statementsOf(sql, row?.standard_conforming_strings === 'off');
  }

  #throwIfFailed(): void {
    const failure = this.#connection.fault ?? this.#failure;
    if (failure !== null) throw failure;
  }

  #lateStatement(): unknown {
    return this.#fail(
      new DedupError(
        'the handler that was given this client has ended: await every query in the handler, and keep no client beyond it',
        { code: 'TRANSACTION_CLOSED' },
      ),
    );
  }

  #fail(error: unknown): unknown {
    this.#failure ??= error;
    return error;
  }
}

function hasControl(statements: readonly Statement[]): boolean {
  return statements.some(({ control }) => control !== null);
}

/** Whether finding the transaction control in this text takes knowing the server's `standard_conforming_strings`. */
function dependsOnEscapes(sql: string): boolean {
  return sql.includes("\\'") && (hasControl(statementsOf(sql)) || hasControl(statementsOf(sql, true)));
}
