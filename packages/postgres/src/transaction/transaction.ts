import { endedEarly, explain, leaseLost } from '../model/classification.ts';
import { misuse, StoreError, StoreUnavailableError, transactionEnded } from '../model/errors.ts';
import { isLeaseLost, isRefusal, wantsRetry } from '../model/sql-state.ts';
import { commit, type Row, resultsOf, type Statement, type Value } from '../model/statement.ts';
import { keepLocksUntilEnd, releaseSessionLocks } from '../session/advisory-locks.ts';
import { Attempt } from '../session/attempt.ts';
import { closeGuard, endedByHandler, isGuardRefusal, touchGuard } from '../session/commit-guard.ts';
import type { Connection, PoolSlots, SlotWaiter, SqlDatabase, Successor } from '../session/connection.ts';
import { HandlerSession } from '../session/handler-session.ts';
import { type ExplainedStatement, PendingWrites } from '../session/pending-writes.ts';
import { ReadLog } from '../session/read-log.ts';
import type { CallbackMark } from '../session/sender.ts';
import type { SessionHost, SettingChanges } from '../session/session-host.ts';
import { type IsolationLevel, type SavepointAction, statementsOf } from '../session/transaction-control.ts';
import { Beginning, beginStatements, type Opening } from './beginning.ts';
import type { Handovers } from './handovers.ts';
import { aroundOwn, restoreRole } from './roles.ts';
import { type Reopening, Suspension } from './suspension.ts';

export interface Timeouts {
  /** For getting a connection, and for each response to a statement of ours. */
  readonly timeoutMs: number;
  /** For a lock that the opening needs. */
  readonly waitMs: number;
  /** A remote database aborts the transaction after this long without a sign of life from this process. */
  readonly leaseMs: number;
  /** The application locks a table before its first query, but the opening has taken a snapshot that lasts. */
  readonly onLateLock?: (() => void) | undefined;
}

export interface Activity {
  /** How long the application has left the transaction idle. */
  readonly idleMs: number;
  /** How long its current statement has been running. */
  readonly statementMs: number;
  /** The server process, or `null` if it is not known. */
  readonly processId: number | null;
}

/** One attempt at a transaction. */
interface Plan<Client> {
  readonly slots: PoolSlots | undefined;
  readonly database: SqlDatabase<Client>;
  readonly handovers: Handovers<Client>;
  readonly timeouts: Timeouts;
  /** 1 for the first. */
  readonly attempt: number;
  /** `null`: the database's default. */
  readonly isolationLevel: IsolationLevel | null;
  readonly maxTransactionMs: number | null;
}

/** The application's deferred triggers run under its role, and take their locks before our rows get their IDs. */
const runDeferred: Statement = { sql: 'SET CONSTRAINTS ALL IMMEDIATE', isFrequent: true };

/**
 * A transaction that the application's code runs in, and that only this class commits. The deduplicator and the outbox take part by what
 * they send with BEGIN (`begin`, `expectNext`) and with COMMIT (`withCommit`, `writes`).
 */
export class Transaction<Client> implements SessionHost {
  readonly attempt: number;
  readonly writes: PendingWrites = new PendingWrites();
  /** Rejects when `maxTransactionMs` is over; `null` without that limit. */
  expiry: Promise<never> | null = null;
  /** Whether a call of the application's code that has ended may have changed the role or a setting. */
  changesSettings = false;
  holdsPoolSlot = false;
  mayHoldSessionLocks = false;
  /** Set before a handler that can make external calls, which may then start before the transaction has begun. */
  reopening: Reopening | null = null;
  readonly #plan: Plan<Client>;
  #connection: Connection<Client> | null = null;
  #beginning: Beginning | undefined;
  /** Of the call of the application's code that is running. */
  #handler: { readonly session: HandlerSession; readonly client: Client } | null = null;
  /** What the application's statements so far may have changed; `null` before its first. */
  #changes: SettingChanges | null = null;
  #endCause: StoreError | null = null;
  #retryCause: unknown = null;
  readonly #commitStatements: ExplainedStatement[] = [];
  #nextOpening: Opening | null = null;
  /** Gets this transaction's pool slot. */
  #reservedWaiter: SlotWaiter | null = null;
  #limitTimer: NodeJS.Timeout | undefined;
  #expire: ((error: unknown) => void) | undefined;
  #suspension: Suspension | null = null;
  #onEnd: ((isCommitted: boolean) => Promise<void>) | undefined;

  constructor(plan: Plan<Client>) {
    this.attempt = plan.attempt;
    this.#plan = plan;
    if (plan.maxTransactionMs === null) return;
    this.expiry = new Promise((_, reject) => {
      this.#expire = reject;
    });
    this.expiry.catch(() => {});
  }

  /** Runs `work` and commits, or rolls back. */
  async run<T>(work: (transaction: this) => Promise<T>): Promise<T> {
    let isCommitted = false;
    try {
      const result = await work(this);
      if (this.#handler !== null) await this.endHandler();
      clearTimeout(this.#limitTimer);
      if (this.#connection !== null) await this.#commit(this.#connection);
      isCommitted = true;
      return result;
    } catch (error) {
      if (this.#suspension !== null) await this.#suspension.end();
      clearTimeout(this.#limitTimer);
      await this.#closeSession();
      await this.#connection?.rollback(this.#cleanUp);
      throw this.#rootCauseOf(error);
    } finally {
      this.#giveUpSlot();
      if (this.#onEnd !== undefined) await this.#onEnd(isCommitted).catch(() => {});
    }
  }

  /** `listener` is awaited when the transaction is over and its connection is free. */
  onEnd(listener: (isCommitted: boolean) => Promise<void>): void {
    this.#onEnd = listener;
  }

  /** What must follow a rollback before the connection returns to its pool. */
  get #cleanUp(): readonly Statement[] {
    return this.mayHoldSessionLocks ? [releaseSessionLocks] : [];
  }

  #giveUpSlot(): void {
    if (this.#reservedWaiter !== null) this.#reservedWaiter.admit();
    else if (this.holdsPoolSlot) this.#plan.slots!.giveUp();
    this.holdsPoolSlot = false;
    // Otherwise whatever retains this transaction would retain all its successors.
    this.#reservedWaiter = null;
  }

  /** Resolves to the rows of the opening's statement. Rejects with the driver's error. */
  async begin(opening: Opening | null): Promise<readonly Row[]> {
    const { database, slots, handovers, timeouts, maxTransactionMs } = this.#plan;
    const waitingForSlot = this.holdsPoolSlot
      ? undefined
      : slots?.take(opening?.inAdvance ? this.#asSuccessor(opening, opening.inAdvance) : null);
    if (waitingForSlot !== undefined) await waitingForSlot;
    this.holdsPoolSlot = slots !== undefined;
    const begun = opening?.id == null ? null : handovers.take(this.#idOf(opening));
    const connection = begun?.connection ?? (await database.connect(timeouts.timeoutMs, timeouts.waitMs));
    this.#connection = connection;
    connection.keepAlive(timeouts.leaseMs, () => this.#handler?.session.busy === true);
    this.#beginning = new Beginning(connection, this.#plan);
    const rows = await this.#beginning.begin(opening, begun?.results);
    if (maxTransactionMs !== null) this.#startLimit(maxTransactionMs);
    return rows;
  }

  get #role(): string {
    return this.#beginning!.role;
  }

  before(statements: readonly Statement[]): Promise<void> | undefined {
    return this.#beginning?.before(statements);
  }

  #idOf({ id }: Opening): string {
    return `${this.#plan.isolationLevel} ${this.#plan.timeouts.leaseMs} ${id}`;
  }

  #asSuccessor(opening: Opening, inAdvance: () => Opening = () => opening): Successor {
    return {
      statements: () => beginStatements(this.#plan, inAdvance()),
      offer: (connection, results) =>
        this.#plan.handovers.offer(this.#idOf(opening), { connection: connection as Connection<Client>, results }),
    };
  }

  #startLimit(maxTransactionMs: number): void {
    this.#limitTimer = setTimeout(() => {
      const message = `the transaction took longer than maxTransactionMs (${maxTransactionMs}), and was rolled back. Give slow calls a timeout, or make them outside the transaction`;
      this.abandon(new StoreError(message, { code: 'TRANSACTION_TIMEOUT' }));
      this.#expire!(this.#endCause);
    }, maxTransactionMs);
  }

  /** What the application's code uses, until `endHandler`. */
  get client(): Client {
    if (this.#handler !== null) return this.#handler.client;
    const { reopening } = this;
    const level = this.#plan.isolationLevel ?? reopening?.defaultLevel;
    const session = new HandlerSession(this, reopening && new ReadLog(level !== 'read committed'));
    const startsSuspended = reopening !== null && this.#connection === null;
    this.#handler = {
      session,
      client: (startsSuspended ? this.database.lastConnection! : this.#requireConnection()).clientFor(session),
    };
    if (startsSuspended) {
      session.link.detach();
      this.#suspension = this.#newSuspension();
    }
    return this.#handler.client;
  }

  /** For the external calls of the running handler. `maxTransactionMs` counts from its next statement. */
  get suspension(): Suspension {
    this.#suspension ??= this.#newSuspension();
    return this.#suspension;
  }

  #newSuspension(): Suspension {
    if (this.#handler === null) throw this.fault ?? transactionEnded(endedEarly);
    const { session } = this.#handler;
    const { begin, tables } = this.reopening!;
    const rollBack = async (last: readonly Statement[]): Promise<readonly Row[]> => {
      const connection = this.#requireConnection();
      clearTimeout(this.#limitTimer);
      this.#connection = null;
      session.link.detach();
      const role = this.#changes === null ? [] : restoreRole(this.#role, { ...this.#changes, mayOutlast: false });
      const { results = [], error = null } =
        last.length === 0 ? {} : await connection.send([...role, ...last], this.#plan.timeouts.timeoutMs);
      await connection.rollback(this.#cleanUp);
      this.#giveUpSlot();
      if (error !== null) throw explain(error);
      return results.at(-1) ?? [];
    };
    const beginAgain = async (): Promise<void> => {
      await begin();
      this.#requireConnection().clientFor(session);
    };
    const fail = (fault: StoreError): void => {
      this.#endCause ??= fault;
    };
    return new Suspension({ session, tables, rollBack, beginAgain, fail }, this.#connection !== null);
  }

  resume(): Promise<unknown> | undefined {
    return this.#suspension?.resume();
  }

  get isCallerInCall(): boolean {
    return this.#suspension !== null && this.#handler !== null && Attempt.isInCallOf(this.#handler.session);
  }

  get callerMark(): CallbackMark | null {
    return Attempt.scope().mark ?? null;
  }

  get keepsSnapshot(): boolean {
    return this.#beginning?.keepsSnapshot === true;
  }

  /** What the application is doing with the connection; `null` while it has none. */
  get activity(): Activity | null {
    if (this.#connection === null || this.#handler === null) return null;
    const { idleMs, statementMs } = this.#handler.session;
    return { idleMs, statementMs, processId: this.#beginning?.processId ?? null };
  }

  /** Ends the use of the client, and rejects if its work must not commit. With `isShared`, also if earlier work may have been undone. */
  async endHandler(isShared = false): Promise<void> {
    if (this.#suspension !== null) await this.#suspension.resume();
    const session = this.#handler?.session;
    const failure = await this.#closeSession();
    if (failure !== null) throw failure;
    session?.reportKeptLock();
    if (!isShared) return;
    // Savepoints outlive a handler call, so this may have been one of an earlier message.
    if (session?.hasRolledBackToSavepoint)
      throw misuse('a handler rolled back to a savepoint in a shared transaction', 'Process the message alone');
    if (session?.mayHaveAborted) await this.#command(touchGuard.sql);
  }

  /** Resolves to why the application's work must not commit, or `null`. */
  async #closeSession(): Promise<unknown> {
    if (this.#handler === null) return null;
    const { session } = this.#handler;
    await session.close(this.#plan.timeouts.timeoutMs);
    this.#handler = null;
    this.#retryCause = session.retryCause;
    this.changesSettings ||= session.changesSettings;
    return session.failure;
  }

  /** Runs a statement of ours. Rejects with the driver's error. */
  async query(statement: Statement): Promise<readonly Row[]> {
    if (this.fault !== null) throw this.fault;
    await this.#beginning?.beforeOwn();
    const [before, after] = this.#changes === null ? [[], []] : aroundOwn(this.#role, this.#changes);
    const response = await this.#requireConnection().send(
      [...before, statement, ...after],
      this.#plan.timeouts.timeoutMs,
    );
    return resultsOf(response)[before.length]!;
  }

  /** Runs `work` in a savepoint: if it throws, only its own changes are rolled back. */
  async savepoint<T>(work: () => Promise<T>, willRestart: (error: unknown) => boolean): Promise<T> {
    const command = async (action: SavepointAction): Promise<void> => {
      await this.#command(`${action} sendonce`);
      this.writes.follow(action, 'sendonce');
    };
    await command('savepoint');
    try {
      const result = await work();
      // Fails if the handler caught the error of a statement and continued.
      await command('release');
      return result;
    } catch (caught) {
      await this.#closeSession();
      const error = this.#retryCause ?? caught;
      if (!willRestart(error)) await command('rollback to');
      throw error;
    }
  }

  async #command(sql: string): Promise<void> {
    const error = this.fault ?? (await this.#requireConnection().send([{ sql }], this.#plan.timeouts.timeoutMs)).error;
    if (error !== null) throw explain(error);
  }

  /** Sends a statement in the request that commits. If it fails, the transaction rejects with what `explainError` returns. */
  withCommit({ sql, values, isFrequent }: Statement, explainError: (error: unknown) => unknown): void {
    this.#commitStatements.push({ sql, values, isFrequent, explain: explainError });
  }

  /**
   * A transaction with this opening will probably begin as soon as this one has committed, so the same request may begin it. The response
   * to COMMIT then waits with it: it must wait only briefly for locks.
   */
  expectNext(opening: Opening): void {
    // A later attempt may have another isolation level than the next transaction.
    if (this.attempt === 1) this.#nextOpening = opening;
  }

  /** A transaction that waits for a pool slot comes before the one that is only expected. */
  #chooseSuccessor(): Successor | null {
    const { database, slots } = this.#plan;
    if (database.limiter?.hasWaiting) {
      this.#reservedWaiter = slots?.reserveNext() ?? null;
      return this.#reservedWaiter?.successor ?? null;
    }
    return this.#nextOpening !== null && this.#suspension === null ? this.#asSuccessor(this.#nextOpening) : null;
  }

  async #commit(connection: Connection<Client>): Promise<void> {
    if (this.fault !== null) throw this.fault;
    const guarding = this.#beginning!.beforeOwn();
    if (guarding !== undefined) await guarding;
    const own = this.#commitStatements.concat(this.writes.take(true));
    const changes = own.length > 0 || this.#changes?.mayOutlast ? this.#changes : null;
    const statements = changes === null ? [] : [runDeferred].concat(restoreRole(this.#role, changes));
    if (this.mayHoldSessionLocks) statements.push(keepLocksUntilEnd, releaseSessionLocks);
    const firstOwn = statements.length;
    const committed = statements.push(...own, closeGuard, commit);
    const next = connection.mayBeKept ? this.#chooseSuccessor() : null;
    if (next !== null) statements.push(...next.statements());
    const { results, error } = await connection.send(statements, this.#plan.timeouts.timeoutMs);
    if (results.length >= committed) {
      // If only the next transaction has failed, its message will find out why.
      if (error !== null) await connection.rollback();
      else if (next === null) connection.release(false);
      else next.offer(connection, results.slice(committed));
      return;
    }
    if (!isRefusal(error) || (!isLeaseLost(error) && (await connection.confirmRefusal?.(this.#cleanUp)) === false)) {
      connection.release(true);
      throw new StoreUnavailableError(
        'the response to COMMIT was lost; process the message again: if it was committed, it is then reported as a duplicate',
        { commit: 'unknown', cause: error },
      );
    }
    if (wantsRetry(error)) throw error;
    if (isGuardRefusal(error)) throw transactionEnded(endedEarly);
    throw (
      own[results.length - firstOwn]?.explain(error) ??
      transactionEnded(`the database refused to commit: ${(error as Error).message}`, error)
    );
  }

  /** What the application or its ORM threw may only be a consequence of what happened to the connection. */
  #rootCauseOf(error: unknown): unknown {
    if (this.#endCause?.code === 'TRANSACTION_TIMEOUT') return this.#endCause;
    if (this.#suspension?.failure) return this.#suspension.failure;
    if (this.#connection?.isLeaseLost || isLeaseLost(error)) return leaseLost(error);
    if (error instanceof StoreUnavailableError) return error;
    return this.#connection?.outage ?? this.#retryCause ?? error;
  }

  #requireConnection(): Connection<Client> {
    if (this.#connection !== null) return this.#connection;
    throw new StoreError('the transaction was used before it began', { code: 'INTERNAL' });
  }

  get maxTransactionMs(): number | null {
    return this.#plan.maxTransactionMs;
  }

  get database(): SqlDatabase<Client> {
    return this.#plan.database;
  }

  get fault(): StoreError | null {
    if (this.#connection?.isOutsideTransaction) this.#endCause ??= endedByHandler();
    return this.#connection?.outage ?? this.#endCause;
  }

  noteStatement(changes: SettingChanges): void {
    this.#changes = {
      mayOutlast: changes.mayOutlast || this.#changes?.mayOutlast === true,
      mayChangeUser: changes.mayChangeUser || this.#changes?.mayChangeUser === true,
    };
  }

  async isolationLevel(): Promise<IsolationLevel> {
    return (
      this.#plan.isolationLevel ??
      ((await this.exec('SHOW transaction_isolation'))[0]!.transaction_isolation as IsolationLevel)
    );
  }

  async exec(sql: string, values?: readonly Value[]): Promise<readonly Row[]> {
    await this.#beginning?.before(statementsOf(sql), true);
    return resultsOf(await this.#requireConnection().send([{ sql, values }], null)).at(-1)!;
  }

  async verify(): Promise<void> {
    if (this.fault === null) await this.#requireConnection().verify();
  }

  abandon(cause: StoreError): void {
    this.#endCause ??= cause;
    this.#connection?.release(true);
  }
}
