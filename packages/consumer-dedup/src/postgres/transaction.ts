import {
  DedupError,
  InProgressError,
  LeaseLostError,
  networkCode,
  StoreSetupError,
  StoreUnavailableError,
} from '../model/errors.ts';
import { checkExpectedOffset } from '../model/expected-offset.ts';
import type { ClaimRequest, DedupTransaction, NextOffset, StoredRecord, TransactionSettings } from '../model/store.ts';
import { ArrayParameter } from './array-parameter.ts';
import type { ClaimAnswer, RefusedKey } from './claim-function.ts';
import { claimLiterals } from './claim-literals.ts';
import type { Begun, Loan, OpenTransaction, Row } from './database.ts';
import { IsolationLevelRequired } from './inner-transactions.ts';
import {
  isLeaseLost,
  isLockTimeout,
  isRefusal,
  isSetupProblem,
  ownRefusal,
  sqlState,
  transactionAborted,
  wantsRetry,
} from './sql-state.ts';
import type { ClaimStatements, OffsetStatements } from './statements.ts';

/** The tables have moved on to another epoch: nothing was claimed, and a fresh transaction must hold that epoch's lock. */
export class StaleEpoch extends Error {
  readonly epoch: number;

  constructor(epoch: number) {
    super(`the tables are in epoch ${epoch}`);
    this.epoch = epoch;
  }
}

/**
 * Begins the transaction, optionally with a first statement in the same request, whose result comes
 * last in the preamble's.
 */
export type Begin<Client> = (first: string | null, responseTimeoutMs: number) => Promise<Begun<Client>>;

/** One of the store's transactions, in the tables of its epoch, whose lock it holds. Begins with the claim. */
export class PostgresTransaction<Client> implements DedupTransaction<Client> {
  readonly attempt: number;
  readonly #begin: Begin<Client>;
  #begun: OpenTransaction<Client> | null = null;
  readonly #settings: TransactionSettings;
  readonly #epoch: number;
  readonly #statements: ClaimStatements;
  readonly #offsets: OffsetStatements;
  #startedAtMs = Number.NaN;
  /** Of the handler call that is running. */
  #loan: Loan<Client> | null = null;
  #retryCause: unknown = null;

  constructor(
    begin: Begin<Client>,
    attempt: number,
    settings: TransactionSettings,
    epoch: number,
    statements: ClaimStatements,
    offsets: OffsetStatements,
  ) {
    this.attempt = attempt;
    this.#begin = begin;
    this.#settings = settings;
    this.#epoch = epoch;
    this.#statements = statements;
    this.#offsets = offsets;
  }

  /** Runs `work` and commits, or rolls back. */
  async run<T>(work: (transaction: this) => Promise<T>): Promise<T> {
    try {
      const result = await work(this);
      await this.endHandler();
      // Without a claim there is nothing to commit.
      if (this.#begun !== null) await this.#commit(this.#begun);
      return result;
    } catch (error) {
      await this.#endLoan();
      await this.#begun?.rollback();
      throw this.#rootCauseOf(error);
    }
  }

  async #commit(open: OpenTransaction<Client>): Promise<void> {
    if (open.fault !== null) throw open.fault;
    let end: 'committed' | 'ended';
    try {
      end = await open.commit(this.#settings.storeTimeoutMs);
    } catch (cause) {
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
    if (this.#begun?.isLeaseLost || isLeaseLost(error)) return leaseLost(error);
    if (error instanceof StoreUnavailableError) return error;
    return this.#begun?.outage ?? this.#retryCause ?? error;
  }

  /** For a transaction without a claim. */
  async begin(): Promise<void> {
    this.#begun = (await this.#begin(null, this.#settings.storeTimeoutMs)).open;
  }

  get client(): Client {
    this.#loan ??= this.#opened().lend();
    return this.#loan.client;
  }

  async endHandler(): Promise<void> {
    const failure = await this.#endLoan();
    if (failure !== null) throw failure;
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

  get startedAtMs(): number {
    return this.#startedAtMs;
  }

  async claim(requests: readonly ClaimRequest[]): Promise<readonly ('fresh' | StoredRecord)[]> {
    const row = await this.#claimRow(requests);
    const { epoch, taken, started_at_ms: startedAtMs, refused } = row.answer as ClaimAnswer;
    if (epoch !== this.#epoch) throw new StaleEpoch(epoch);
    this.#startedAtMs = startedAtMs;
    if (taken === requests.length) return requests.map(() => 'fresh');
    const records = new Map((refused ?? []).map((one) => [one.key, recordOf(one)]));
    if (taken + records.size !== requests.length) {
      throw new DedupError(
        'a key violated a unique index but was not found in that table; something else is writing to the deduplication tables',
        {
          code: 'STORE_CHANGED',
        },
      );
    }
    return requests.map(({ key }) => records.get(key.toString('hex')) ?? 'fresh');
  }

  /**
   * A few keys are sent with the BEGIN, which saves a round trip; many are sent as parameters,
   * which saves CPU.
   */
  async #claimRow(requests: readonly ClaimRequest[]): Promise<Row> {
    const { namespace, waitMs: mostMs, storeTimeoutMs } = this.#settings;
    // 0 would mean no limit.
    const waitMs = Math.max(1, mostMs);
    const literals = claimLiterals(this.#epoch, waitMs, namespace, requests);
    const first = literals === null ? null : this.#statements.claimOf(literals);
    const responseTimeoutMs = first === null ? storeTimeoutMs : storeTimeoutMs + waitMs;
    const { open, preamble } = await this.#begin(first, responseTimeoutMs);
    this.#begun = open;
    if (first !== null) return preamble.at(-1)![0]!;
    const parameters = [
      this.#epoch,
      String(waitMs),
      namespace,
      ArrayParameter.bytea(requests.map(({ key }) => key)),
      ArrayParameter.bytea(requests.map(({ fingerprint }) => fingerprint)),
      ArrayParameter.text(requests.map(({ source }) => source.topic)),
      ArrayParameter.int4(requests.map(({ source }) => source.partition)),
      ArrayParameter.int8(requests.map(({ source }) => source.offset)),
      // An array of nulls would cost as much as one of notes.
      requests.some(({ note }) => note !== null) ? ArrayParameter.text(requests.map(({ note }) => note)) : null,
    ];
    return (await this.#send(this.#statements.claim, parameters, storeTimeoutMs + waitMs))[0]!;
  }

  #opened(): OpenTransaction<Client> {
    if (this.#begun !== null) return this.#begun;
    throw new DedupError('the transaction was used before its claim, which begins it', { code: 'INTERNAL' });
  }

  async forget(keys: readonly Buffer[]): Promise<void> {
    for (const statement of this.#statements.forget) await this.#query(statement, [ArrayParameter.bytea(keys)]);
  }

  keepResults(results: readonly { readonly key: Buffer; readonly result: string }[]): Promise<void> {
    return this.#update(this.#statements.keepResults, results, ({ result }) => result);
  }

  keepNotes(notes: readonly { readonly key: Buffer; readonly note: string }[]): Promise<void> {
    return this.#update(this.#statements.keepNotes, notes, ({ note }) => note);
  }

  async #update<T extends { readonly key: Buffer }>(
    statements: readonly string[],
    rows: readonly T[],
    textOf: (row: T) => string,
  ): Promise<void> {
    const parameters = [ArrayParameter.bytea(rows.map(({ key }) => key)), ArrayParameter.text(rows.map(textOf))];
    for (const statement of statements) await this.#query(statement, parameters);
  }

  async storeOffsets(offsets: readonly NextOffset[]): Promise<void> {
    const rows = await this.#query(this.#offsets.store, [
      ArrayParameter.text(offsets.map(({ topic }) => topic)),
      ArrayParameter.int4(offsets.map(({ partition }) => partition)),
      ArrayParameter.int8(offsets.map(({ nextOffset }) => nextOffset)),
      ArrayParameter.text(offsets.map(({ topicId }) => topicId)),
      ArrayParameter.int8(offsets.map(({ processedFrom }) => processedFrom)),
      ArrayParameter.text(offsets.map(({ reader }) => reader)),
      ArrayParameter.int8(offsets.map(({ expectedOffset }) => expectedOffset ?? null)),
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
      // Fails if the handler caught the error of a statement and went on.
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

/**
 * Maps errors of the store's own statements to this package's errors. Retriable database errors
 * pass unchanged.
 */
export function explain(cause: unknown): unknown {
  if (cause instanceof DedupError || wantsRetry(cause)) return cause;
  if (isLeaseLost(cause)) return leaseLost(cause);
  if (isLockTimeout(cause)) {
    return new InProgressError('another consumer is processing one of the keys', { cause });
  }
  if (sqlState(cause) === ownRefusal) return new StoreSetupError((cause as Error).message, { cause });
  if (isSetupProblem(cause)) {
    return new StoreSetupError(
      `the deduplication tables are missing, outdated or inaccessible: ${(cause as Error).message}; run ensureSchema() or the migration, as a user with access to them`,
      { cause },
    );
  }
  const state = sqlState(cause);
  if (state === transactionAborted) return transactionEnded(endedEarly, cause);
  return new StoreUnavailableError(
    `the database ${state === null ? `is unreachable${networkCode(cause)}` : `rejected the request (SQLSTATE ${state})`}; nothing was committed`,
    { cause },
  );
}

const endedEarly =
  'the transaction ended before the handler did, most likely because a statement failed and the handler caught its error; nothing was committed. Rethrow the error, or run that statement in an inner transaction';

function transactionEnded(message: string, cause?: unknown): DedupError {
  return new DedupError(message, { code: 'TRANSACTION_ENDED', cause });
}

function leaseLost(cause: unknown): LeaseLostError {
  return new LeaseLostError(
    'the transaction was idle for leaseMs, so the database aborted it and released the claim; nothing was committed. Check for a blocked event loop or a network outage',
    { cause },
  );
}

function recordOf({ topic, partition, offset, fingerprint, note, result, processed_at_ms }: RefusedKey): StoredRecord {
  return {
    processedAtMs: processed_at_ms,
    source: { topic, partition, offset: offset === null ? null : BigInt(offset) },
    fingerprint: fingerprint === null ? null : Buffer.from(fingerprint, 'hex'),
    note,
    result,
  };
}
