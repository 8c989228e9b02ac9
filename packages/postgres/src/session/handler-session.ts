import { setImmediate } from 'node:timers/promises';
import type { Claim } from '../model/claim.ts';
import { misuse, StoreError } from '../model/errors.ts';
import { wantsRetry } from '../model/sql-state.ts';
import { withTimeout } from '../model/timeout.ts';
import { ClientLink } from './client-link.ts';
import {
  InnerTransactions,
  IsolationLevelRequired,
  readOnlySavepoint,
  type Sender,
  type Translation,
  unsupported,
} from './inner-transactions.ts';
import { namesWatchedTable, type Writer } from './pending-writes.ts';
import type { ReadLog } from './read-log.ts';
import type { SessionHost, SettingChanges } from './session-host.ts';
import { interceptorOf } from './session-use.ts';
import { type Control, isStricter, ordinary, type Statement, statementsOf } from './transaction-control.ts';

const rollbackTo = /\brollback\b.*\bto\b/is;
const anySetting = /(?:^|;|\*\/|--.*\n)\s*(?:re)?set\s|\bset_config\b/i;
const setConfig = /\bset_config\b/i;
const sessionSetting = /\bset\s+(?:session\s+)?(?:role|authorization)\b|\breset\s|\bset_config\b/i;
const noChanges: SettingChanges = { mayOutlast: false, mayChangeUser: false };

/** SQL text from the handler, in a driver's terms. */
export interface TextRequest<Result> {
  readonly sql: string;
  readonly values?: unknown;
  /** Sends the request as it is, or only one statement of its text. */
  send(statement?: string): Promise<Result>;
  /** The result of a transaction control statement with this command tag. */
  emulate(command: string): Result;
  /** The result of the request, from those of its statements. */
  combine(results: readonly Result[]): Result;
}

/**
 * One handler call's use of the transaction. Runs its statements one at a time, turns its transactions into savepoints,
 * and knows at the end whether its work may commit.
 */
export class HandlerSession {
  /** Whether a statement failed, or its result is not known. */
  mayHaveAborted = false;
  /** By its own statement, not through an inner transaction. Errs on the side of `true`. */
  hasRolledBackToSavepoint = false;
  /** Whether a statement looked like SET, RESET or `set_config`. */
  changesSettings = false;
  /** How many statements that may roll something back were queued. */
  rollbacks = 0;
  /** Whether the transaction has stopped waiting for the handler's statements. */
  isOver = false;
  /** `null` unless the handler can make external calls. */
  readonly reads: ReadLog | null;
  readonly link: ClientLink = new ClientLink();
  /** Called when a statement or an event is refused because the session is closed. */
  onLateUse: (() => void) | null = null;
  /** The attempt that a deduplicator runs in this session. */
  attempt: { readonly claim: Claim | null } | null = null;
  readonly #host: SessionHost;
  readonly #inner = new InnerTransactions();
  #idleSinceMs = performance.now();
  #queue: Promise<void> = Promise.resolve();
  #queued = 0;
  #queuedBegins = 0;
  #closed = false;
  #failure: unknown = null;
  /** A serialization failure or a deadlock. */
  #conflict: unknown = null;

  constructor(host: SessionHost, reads: ReadLog | null = null) {
    this.reads = reads;
    this.#host = host;
  }

  get idleMs(): number {
    return this.busy ? 0 : performance.now() - this.#idleSinceMs;
  }

  holdsSlotOf(database: object): boolean {
    return this.#host.database === database && this.#host.holdsPoolSlot;
  }

  /** Resolves when the statements so far have ended; `null` if they have. */
  get running(): Promise<void> | null {
    return this.busy ? this.#queue : null;
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Why the handler's work must not commit, or `null`. Final once {@link close} has resolved. */
  get failure(): unknown {
    return this.#host.fault ?? this.#failure ?? this.#inner.unfinished;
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
    const instead = interceptorOf(request.values);
    if (instead !== undefined) return instead({ session: this, sender }).then(() => request.emulate('SELECT'));
    const statements = statementsOf(request.sql);
    const attributed = this.#attribute(sender);
    this.hasRolledBackToSavepoint ||= rollbackTo.test(request.sql);
    if (
      statements.some(({ control, savepoint }) => control?.kind === 'rollback' || savepoint?.action === 'rollback to')
    )
      this.rollbacks++;
    const begins = statements.some(({ control }) => control?.kind === 'begin') ? 1 : 0;
    this.#queuedBegins += begins;
    const log = this.reads?.admit(request.sql) ? this.reads : null;
    const send = (sql?: string): Promise<Result> =>
      log === null ? request.send(sql) : log.run(() => request.send(sql));
    return this.#enqueue(false, async () => {
      try {
        const parts = dependsOnEscapes(request.sql) ? await this.#splitAsServer(request.sql) : statements;
        const isWhole = !hasControl(parts) && (parts.length === 1 || parts.every(({ savepoint }) => !savepoint));
        if (isWhole) return await this.#send(attributed, parts, send);
        const results: Result[] = [];
        for (const part of parts) {
          if (part.control === null) results.push(await this.#send(attributed, [part], () => send(part.sql)));
          else results.push(request.emulate(await this.#control(sender, part.control, log)));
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
    const statements = statementsOf(sql);
    if (hasControl(statements)) throw this.#fail(unsupported('transaction control in a cursor or a query object'));
    const attributed = this.#attribute(sender);
    this.hasRolledBackToSavepoint ||= rollbackTo.test(sql);
    this.reads?.end('a cursor or a query object');
    return this.#enqueue(true, () => this.#send(attributed, statements, send));
  }

  /**
   * Has rows written with the COMMIT. They take their turn among the handler's statements, so a savepoint covers them as it would an INSERT.
   * `writerFor` may run statements of ours.
   */
  defer<Item>(
    sender: Sender,
    writerFor: (host: SessionHost) => Writer<Item> | Promise<Writer<Item>>,
    items: readonly Item[],
    bytes: number,
  ): Promise<void> {
    return this.runOwn(sender, async () => {
      this.#host.writes.add(await writerFor(this.#host), items, bytes);
      if (this.#host.writes.isFull) await this.#writePending();
    });
  }

  /** Runs statements of ours in their turn among the handler's, so a savepoint covers them. Rejects with the driver's error. */
  runOwn<Result>(sender: Sender, work: (host: SessionHost) => Promise<Result>): Promise<Result> {
    if (this.#closed) return Promise.reject(this.#lateStatement());
    const attributed = this.#attribute(sender);
    this.reads?.end('a publish or cancel');
    return this.#enqueue(false, async () => {
      this.throwIfFailed();
      this.#inner.noteStatement(attributed);
      return work(this.#host);
    });
  }

  /** Resolves when the earlier statements have ended, or rejects if the work cannot commit. Later ones wait for `until`. */
  pause(until: Promise<void>): Promise<void> {
    if (this.#closed) return Promise.reject(this.#lateStatement());
    const earlier = this.#queue;
    this.#queued++;
    this.#queue = earlier.then(() => until).then(() => void this.#queued--);
    return earlier.then(() => this.throwIfFailed());
  }

  async #writePending(): Promise<void> {
    for (const statement of this.#host.writes.take(false))
      await this.#host.query(statement).catch((error: unknown) => Promise.reject(statement.explain(error)));
  }

  /** Refuses further statements, and waits for those that the handler did not await. Never rejects. */
  async close(timeoutMs: number): Promise<void> {
    this.#closed = true;
    if (this.busy) await this.#awaitStatements(timeoutMs);
    if (this.failure === null && this.#host.writes.follow('release', readOnlySavepoint))
      await this.#host.exec(`RELEASE SAVEPOINT ${readOnlySavepoint}`).catch(() => {});
    this.isOver = true;
  }

  async #awaitStatements(timeoutMs: number): Promise<void> {
    try {
      // A transaction that was given up has no statement worth waiting for.
      if (this.#host.fault === null) await withTimeout(this.#queue, timeoutMs, 'a statement');
      // Code that awaited one of them may send the next one now, which shows that the handler's work is incomplete.
      await setImmediate();
    } catch {
      this.#host.abandon(
        misuse('a statement was still running after your code returned', 'Await every query and close every cursor'),
      );
    }
  }

  /** Whoever sends a statement while a BEGIN is pending has not awaited that BEGIN, and may not belong to its transaction. */
  #attribute(sender: Sender): Sender | null {
    return this.#queuedBegins === 0 ? sender : null;
  }

  #enqueue<Result>(alwaysVerify: boolean, task: () => Promise<Result>): Promise<Result> {
    // Each would wait for the other.
    if (this.#host.isCallerInCall) {
      const error = misuse('the function of a call used the transaction', 'Read before the call, and write after it');
      return Promise.reject(this.#fail(error));
    }
    const { promise, resolve, reject } = Promise.withResolvers<Result>();
    const turn = async (): Promise<void> => {
      const resuming = this.#host.resume();
      if (resuming !== undefined) await resuming;
      let verify = alwaysVerify;
      try {
        resolve(await task());
      } catch (error) {
        if (!(error instanceof StoreError)) verify = true;
        if (wantsRetry(error)) this.#conflict = error;
        reject(error);
      }
      // Nothing may be sent outside the transaction, where it would commit by itself.
      this.mayHaveAborted ||= verify;
      if (verify) await this.#host.verify();
      this.#queued--;
      this.#idleSinceMs = performance.now();
    };
    this.#queue = this.#queued++ === 0 ? turn() : this.#queue.then(turn);
    return promise;
  }

  async #send<Result>(
    sender: Sender | null,
    statements: readonly Statement[],
    send: () => Promise<Result>,
  ): Promise<Result> {
    this.throwIfFailed();
    this.#inner.noteStatement(sender);
    if (statements.some(({ sql }) => namesWatchedTable(sql))) await this.#writePending();
    const preparing = this.#host.before(statements);
    if (preparing !== undefined) await preparing.then(() => this.throwIfFailed());
    for (const { sql } of statements) this.#host.noteStatement(this.#changesOf(sql));
    const result = await send();
    this.#followSavepoints(statements);
    return result;
  }

  #changesOf(sql: string): SettingChanges {
    if (!(ordinary.test(sql) ? setConfig : anySetting).test(sql)) return noChanges;
    this.changesSettings = true;
    return { mayOutlast: sessionSetting.test(sql), mayChangeUser: /session.authorization/i.test(sql) };
  }

  #followSavepoints(statements: readonly Statement[]): void {
    const { writes } = this.#host;
    for (const { savepoint } of statements) {
      if (savepoint === undefined || writes.follow(savepoint.action, savepoint.name)) continue;
      if (savepoint.action === 'rollback to' && writes.isUsed)
        throw this.#fail(
          misuse(
            'it is unknown which events a rollback to a savepoint has undone',
            'Give savepoints plain names, in SQL text',
          ),
        );
    }
  }

  /** Resolves to the command tag. */
  async #control(sender: Sender, control: Control, log: ReadLog | null): Promise<string> {
    // Everything will be rolled back. An error here would replace the one that the handler is about to throw.
    if (control.kind === 'rollback' && (this.#host.fault ?? this.#failure) !== null) return 'ROLLBACK';
    this.throwIfFailed();
    const wanted = 'modes' in control ? control.modes.isolationLevel : null;
    if (wanted !== null && wanted !== 'read committed' && isStricter(wanted, await this.#host.isolationLevel()))
      throw this.#fail(new IsolationLevelRequired(wanted));
    let translation: Translation;
    try {
      translation = this.#inner.translate(sender, control);
    } catch (error) {
      throw this.#fail(error);
    }
    const { command, sql, done, failure } = translation;
    if (failure !== undefined) this.#fail(failure);
    if (sql !== null) {
      await (log === null ? this.#host.exec(sql) : log.run(() => this.#host.exec(sql)));
      this.#followSavepoints(statementsOf(sql));
    }
    done?.();
    return command;
  }

  async #splitAsServer(sql: string): Promise<readonly Statement[]> {
    const [row] = await this.#host.exec('SHOW standard_conforming_strings').catch(() => []);
    return statementsOf(sql, row?.standard_conforming_strings === 'off');
  }

  throwIfFailed(): void {
    const failure = this.#host.fault ?? this.#failure;
    if (failure !== null) throw failure;
  }

  #lateStatement(): unknown {
    this.onLateUse?.();
    return this.#fail(
      new StoreError(
        'the function that was given this client has ended: await every query and publish in it, and keep no client beyond it',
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
