import { DedupError, StoreUnavailableError } from '../model/errors.ts';
import { checkExpectedOffset } from '../model/expected-offset.ts';
import type { ClaimRequest, DedupTransaction, NextOffset, StoredRecord, TransactionSettings } from '../model/store.ts';
import { ArrayParameter, columnsOf } from './array-parameter.ts';
import type { ClaimResult, StoredKey } from './claim-function.ts';
import { claimLiterals, claimOneLiterals, offsetLiterals } from './claim-literals.ts';
import { touchGuard } from './commit-guard.ts';
import {
  type BeginOptions,
  type Database,
  LastStatementFailed,
  type Loan,
  type OpenTransaction,
  type Row,
  type WithCommit,
} from './database.ts';
import { endedEarly, explain, leaseLost, transactionEnded } from './errors.ts';
import { IsolationLevelRequired, misuse } from './inner-transactions.ts';
import { isLeaseLost, isRefusal, sqlState, storeBehind, wantsRetry } from './sql-state.ts';
import type { Statements } from './statements.ts';
import type { IsolationLevel } from './transaction-control.ts';

/** The tables have moved on to another epoch: nothing was claimed, and a fresh transaction must hold that epoch's lock. */
export class StaleEpoch extends Error {
  readonly epoch: number;

  constructor(epoch: number) {
    super(`the tables are in epoch ${epoch}`);
    this.epoch = epoch;
  }
}

/** One attempt at a transaction. */
interface Attempt<Client> {
  readonly database: Database<Client>;
  readonly settings: TransactionSettings;
  readonly attempt: number;
  readonly isolationLevel: IsolationLevel;
  readonly statements: Statements;
  /** Whether the functions of migration 5 can be called. */
  readonly hasScalarFunctions: boolean;
}

/** How long a claim that is made in advance waits for a concurrent one. */
const advanceWaitMs = 50;

/** One of the store's transactions, in the tables of its epoch, whose lock it holds. Begins with the claim. */
export class PostgresTransaction<Client> implements DedupTransaction<Client> {
  readonly attempt: number;
  startedAtMs = Number.NaN;
  readonly #plan: Attempt<Client>;
  readonly #settings: TransactionSettings;
  readonly #statements: Statements;
  #open: OpenTransaction<Client> | null = null;
  /** Of the handler call that is running. */
  #loan: Loan<Client> | null = null;
  #retryCause: unknown = null;
  /** Stored by the request that commits. */
  #deferred: { readonly offset: NextOffset; readonly sql: string } | null = null;
  #next: WithCommit['next'] = null;

  constructor(plan: Attempt<Client>) {
    this.attempt = plan.attempt;
    this.#plan = plan;
    this.#settings = plan.settings;
    this.#statements = plan.statements;
  }

  /** Runs `work` and commits, or rolls back. */
  async run<T>(work: (transaction: this) => Promise<T>): Promise<T> {
    try {
      const result = await work(this);
      if (this.#loan !== null) await this.endHandler();
      // Without a claim there is nothing to commit.
      if (this.#open !== null) await this.#commit(this.#open);
      return result;
    } catch (error) {
      await this.#endLoan();
      await this.#open?.rollback();
      throw this.#rootCauseOf(error);
    }
  }

  async #commit(open: OpenTransaction<Client>): Promise<void> {
    if (open.fault !== null) throw open.fault;
    let end: 'committed' | 'ended';
    try {
      end = await open.commit(this.#settings.storeTimeoutMs, { last: this.#deferred?.sql ?? null, next: this.#next });
    } catch (cause) {
      if (cause instanceof LastStatementFailed) throwOffsetError(this.#deferred!.offset, explain(cause.cause));
      if (wantsRetry(cause)) throw cause;
      if (isRefusal(cause))
        throw transactionEnded(`the database refused to commit: ${(cause as Error).message}`, cause);
      throw new StoreUnavailableError(
        'the response to COMMIT was lost; process the message again: if it was committed, it is then reported as a duplicate',
        { commit: 'unknown', cause },
      );
    }
    if (end === 'ended') throw transactionEnded(endedEarly);
  }

  /** What the handler or its ORM threw may only be a consequence of what happened to the connection. */
  #rootCauseOf(error: unknown): unknown {
    if (this.#open?.isLeaseLost || isLeaseLost(error)) return leaseLost(error);
    if (error instanceof StoreUnavailableError) return error;
    return this.#open?.outage ?? this.#retryCause ?? error;
  }

  /** Only a transaction without a claim needs this call. */
  async begin(options: BeginOptions = this.#beginOptions('')): Promise<readonly Row[]> {
    try {
      this.#open = await this.#plan.database.begin(options);
      return this.#open.preambleRows;
    } catch (error) {
      throw explain(error);
    }
  }

  #beginOptions(preamble: string, mayWait = false): BeginOptions {
    const { storeTimeoutMs: timeoutMs, waitMs, leaseMs } = this.#settings;
    const { isolationLevel } = this.#plan;
    const responseTimeoutMs = mayWait ? timeoutMs + this.#waitMs : timeoutMs;
    return { isolationLevel, guarded: true, preamble, timeoutMs, responseTimeoutMs, waitMs, leaseMs };
  }

  /** For `lock_timeout`, where 0 would mean no limit. */
  get #waitMs(): number {
    return Math.max(1, this.#settings.waitMs);
  }

  get client(): Client {
    this.#loan ??= this.#opened().lend();
    return this.#loan.client;
  }

  async endHandler(isShared = false): Promise<void> {
    const session = this.#loan?.session;
    const failure = await this.#endLoan();
    if (failure !== null) throw failure;
    if (!isShared) return;
    // Savepoints outlive a handler call, so this may have been one of an earlier message.
    if (session?.hasRolledBackToSavepoint)
      throw misuse('a handler rolled back to a savepoint in a shared transaction', 'Process the message alone');
    if (session?.mayHaveAborted) await this.#command(touchGuard);
  }

  /** Resolves to why the handler's work must not commit, or `null`. */
  async #endLoan(): Promise<unknown> {
    if (this.#loan === null) return null;
    const { session } = this.#loan;
    this.#loan = null;
    await session.close(this.#settings.storeTimeoutMs);
    this.#retryCause = session.retryCause;
    return session.failure;
  }

  async claim(requests: readonly ClaimRequest[]): Promise<readonly ('fresh' | StoredRecord)[]> {
    const result = (await this.#sendClaim(requests))[0]!.claim as ClaimResult | number;
    if (typeof result === 'number') {
      this.startedAtMs = result;
      return ['fresh'];
    }
    const { epoch, taken, started_at_ms: startedAtMs, refused } = result;
    if (epoch !== this.#statements.epoch) throw new StaleEpoch(epoch);
    this.startedAtMs = startedAtMs;
    if (taken === requests.length) return requests.map(() => 'fresh');
    const records = new Map((refused ?? []).map((one) => [one.key, recordOf(one)]));
    if (taken + records.size !== requests.length) {
      throw new DedupError(
        'a key violated a unique index but was not found in that table; something else is writing to the deduplication tables',
        { code: 'STORE_CHANGED' },
      );
    }
    return requests.map(({ key }) => records.get(key.toString('hex')) ?? 'fresh');
  }

  /**
   * A few keys are sent with the BEGIN, which saves a round trip; many are sent as parameters,
   * which saves CPU.
   */
  #sendClaim(requests: readonly ClaimRequest[]): Promise<readonly Row[]> {
    const { epoch, lock } = this.#statements;
    const one = requests.length === 1 ? this.#claimOne(requests[0]!) : null;
    if (one !== null) return this.begin(this.#beginOptions(one(this.#waitMs), true));
    const literals = claimLiterals(epoch, this.#waitMs, this.#settings.namespace, requests);
    if (literals !== null) return this.begin(this.#beginOptions(`${lock}; ${this.#statements.claim(literals)}`, true));
    return this.#claimByParameters(requests);
  }

  /** The preamble that claims one key, by how long it waits; `null` if the general claim is needed. */
  #claimOne(request: ClaimRequest): ((waitMs: number) => string) | null {
    const literals = this.#plan.hasScalarFunctions ? claimOneLiterals(this.#settings.namespace, request) : null;
    return literals && this.#statements.claimOne(literals);
  }

  expectNext(request: ClaimRequest): void {
    // A later attempt may have another isolation level than the next transaction.
    const one = this.attempt === 1 && this.#open?.combinesRequests ? this.#claimOne(request) : null;
    if (one === null) return;
    const preamble = one(Math.min(this.#waitMs, advanceWaitMs));
    this.#next = { options: this.#beginOptions(one(this.#waitMs), true), preamble };
  }

  async #claimByParameters(requests: readonly ClaimRequest[]): Promise<readonly Row[]> {
    const { namespace, storeTimeoutMs } = this.#settings;
    await this.begin(this.#beginOptions(this.#statements.lock));
    const column = columnsOf(requests);
    const parameters = [
      this.#statements.epoch,
      String(this.#waitMs),
      namespace,
      column('bytea', ({ key }) => key),
      column('bytea', ({ fingerprint }) => fingerprint),
      column('text', ({ source }) => source.topic),
      column('int4', ({ source }) => source.partition),
      column('int8', ({ source }) => source.offset),
      // An array of nulls would cost as much as one of notes.
      requests.some(({ note }) => note !== null) ? column('text', ({ note }) => note) : null,
    ];
    return this.#send(this.#statements.claim(), parameters, storeTimeoutMs + this.#waitMs);
  }

  #opened(): OpenTransaction<Client> {
    if (this.#open !== null) return this.#open;
    throw new DedupError('the transaction was used before its claim, which begins it', { code: 'INTERNAL' });
  }

  async forget(keys: readonly Buffer[]): Promise<void> {
    for (const statement of this.#statements.forget) await this.#query(statement, [new ArrayParameter('bytea', keys)]);
  }

  async keepResults(results: readonly { readonly key: Buffer; readonly result: string }[]): Promise<void> {
    const column = columnsOf(results);
    const parameters = [column('bytea', ({ key }) => key), column('text', ({ result }) => result)];
    for (const statement of this.#statements.update('result')) await this.#query(statement, parameters);
  }

  async keepNotes(notes: readonly { readonly key: Buffer; readonly note: string }[]): Promise<void> {
    const column = columnsOf(notes);
    const parameters = [column('bytea', ({ key }) => key), column('text', ({ note }) => note)];
    for (const statement of this.#statements.update('note')) await this.#query(statement, parameters);
  }

  async storeOffsets(offsets: readonly NextOffset[], mayDefer = false): Promise<void> {
    const offset = offsets.length === 1 && this.#plan.hasScalarFunctions ? offsets[0]! : null;
    const literals = offset && offsetLiterals(this.#settings.namespace, offset);
    if (offset === null || literals === null) return this.#storeByParameters(offsets);
    const sql = this.#statements.storeOffset(literals);
    if (mayDefer && this.#deferred === null && this.#opened().combinesRequests) this.#deferred = { offset, sql };
    else await this.#command(sql).catch((error: unknown) => throwOffsetError(offset, error));
  }

  async #storeByParameters(offsets: readonly NextOffset[]): Promise<void> {
    const column = columnsOf(offsets);
    const rows = await this.#query(this.#statements.storeOffsets, [
      column('text', ({ topic }) => topic),
      column('int4', ({ partition }) => partition),
      column('int8', ({ nextOffset }) => nextOffset),
      column('text', ({ topicId }) => topicId),
      column('int8', ({ processedFrom }) => processedFrom),
      column('text', ({ reader }) => reader),
      column('int8', ({ expectedOffset }) => expectedOffset ?? null),
    ]);
    for (const next of offsets) {
      const row = rows.find(({ topic, partition }) => topic === next.topic && partition === String(next.partition));
      if (row !== undefined) checkExpectedOffset(next, BigInt(row.found as string));
    }
  }

  async savepoint<T>(work: () => Promise<T>): Promise<T> {
    await this.#command('SAVEPOINT sendonce');
    try {
      const result = await work();
      // Fails if the handler caught the error of a statement and continued.
      await this.#command('RELEASE SAVEPOINT sendonce');
      return result;
    } catch (caught) {
      await this.#endLoan();
      const error = this.#retryCause ?? caught;
      // A transaction that will start again need not be repaired.
      if (!this.wantsRetry(error)) await this.#command('ROLLBACK TO SAVEPOINT sendonce');
      throw error;
    }
  }

  wantsRetry(error: unknown): boolean {
    return error instanceof IsolationLevelRequired || wantsRetry(error);
  }

  #query(sql: string, parameters: readonly unknown[]): Promise<readonly Row[]> {
    return this.#send(sql, [this.#settings.namespace, ...parameters], this.#settings.storeTimeoutMs);
  }

  async #command(sql: string): Promise<void> {
    await this.#send(sql, [], this.#settings.storeTimeoutMs);
  }

  async #send(sql: string, parameters: readonly unknown[], timeoutMs: number): Promise<readonly Row[]> {
    try {
      return await this.#opened().query(sql, parameters, timeoutMs);
    } catch (error) {
      throw explain(error);
    }
  }
}

/** `error` is what `explain` made of an error of the function that stores one offset. */
function throwOffsetError(offset: NextOffset, error: unknown): never {
  const { cause } = error as Error;
  if (sqlState(cause) === storeBehind) checkExpectedOffset(offset, BigInt(/-?\d+$/.exec((cause as Error).message)![0]));
  throw error;
}

function recordOf({ topic, partition, offset, fingerprint, note, result, processed_at_ms }: StoredKey): StoredRecord {
  return {
    processedAtMs: processed_at_ms,
    source: { topic, partition, offset: offset === null ? null : BigInt(offset) },
    fingerprint: fingerprint === null ? null : Buffer.from(fingerprint, 'hex'),
    note,
    result,
  };
}
