import { ConfigError } from '@sendonce/foundation';
import { describe } from '@sendonce/foundation/option-reader';
import type { Producer } from '../api/abstract-producer.ts';
import type { CloseOptions, SendOptions } from '../api/call-options.ts';
import { Closing } from '../api/closing.ts';
import { asError } from '../errors.ts';
import type { ProducerHealth } from '../observe/health.ts';
import type { ProducerRecord, RecordMetadata } from '../record/record.ts';
import type { Guarantees } from '../status/guarantees.ts';
import type { ProducerState, ProducerStats } from '../status/stats.ts';
import {
  type BegunTransaction,
  type Transaction,
  TransactionalProducer,
  type TransactionOptions,
} from './abstract-transactional-producer.ts';
import type { ConsumedRecord, ConsumerGroupMetadata } from './consumed-offsets.ts';
import type { OpenTransaction } from './open-transaction.ts';
import { abandonedError, abortOnlyError, endedError, outsideError } from './transaction-failures.ts';
import type { TransactionManager } from './transaction-manager.ts';

const nothing = (): void => {};

/** What `work` is given. */
class TransactionHandle implements Transaction {
  protected readonly open: OpenTransaction;
  protected readonly transactions: TransactionManager;
  readonly #records: Producer;
  readonly #failures = new Set<unknown>();

  constructor(open: OpenTransaction, transactions: TransactionManager, records: Producer) {
    this.open = open;
    this.transactions = transactions;
    this.#records = records;
  }

  get signal(): AbortSignal {
    return this.open.signal;
  }

  send(record: ProducerRecord, options?: SendOptions): Promise<RecordMetadata> {
    return this.#sendOrAbort(() => this.#records.send(record, options));
  }

  sendBatch(records: readonly ProducerRecord[], options?: SendOptions): Promise<RecordMetadata[]> {
    return this.#sendOrAbort(() => this.#records.sendBatch(records, options));
  }

  consumed(group: ConsumerGroupMetadata, records: readonly ConsumedRecord[]): void {
    this.checkOpen();
    try {
      this.open.consumed.add(group, records);
    } catch (error) {
      this.transactions.markAbortOnly(error as Error, this.open);
      throw error;
    }
  }

  /** X1: a failed send makes the transaction abort-only, whether or not it is awaited. That also handles the rejection. */
  #sendOrAbort<T>(send: () => Promise<T>): Promise<T> {
    if (this.transactions.takes(this.open)) {
      const sent = send();
      sent.catch(this.#markAbortOnly);
      // A partitioner, a hook or a codec runs within the send, and may have ended the transaction.
      if (!this.transactions.takes(this.open)) this.transactions.dropLateRecords(this.#refusal());
      return sent;
    }
    const refused = Promise.reject<T>(this.#refusal());
    // The transaction's caller gets, or already got, this error. After any other ending the rejection must stay unhandled.
    if ((this.isAwaited || this.open.isCutOff) && this.signal.aborted) refused.catch(nothing);
    return refused;
  }

  /** What a send rejects with need not be an error: a caller's signal has the reason that the caller gave it. */
  readonly #markAbortOnly = (reason: unknown): void => {
    this.transactions.markAbortOnly(asError(reason), this.open);
    this.#failures.add(reason);
  };

  /** Whether the work passed on what one of its sends failed with. */
  hasFailedWith(error: unknown): boolean {
    return this.#failures.has(error);
  }

  /** Whether the caller has yet to learn the outcome. */
  protected get isAwaited(): boolean {
    return this.open.outcome === null;
  }

  protected checkOpen(): void {
    if (!this.transactions.takes(this.open)) throw this.#refusal();
  }

  #refusal(): Error {
    const { transactionalId } = this.transactions.requestFields;
    if (this.isAwaited && this.signal.aborted) return abortOnlyError(transactionalId, this.signal.reason);
    return endedError(transactionalId, this.open.outcome);
  }
}

class ExplicitTransactionHandle extends TransactionHandle implements BegunTransaction {
  /** Resolves when the owner's first call to end it has come to its end; `null` before that call. */
  #ending: Promise<void> | null = null;

  /** It may have been aborted by its timeout: then its owner does not know yet. */
  protected override get isAwaited(): boolean {
    return this.#ending === null || super.isAwaited;
  }

  commit(): Promise<void> {
    return this.#end(() => this.transactions.commit(this.open));
  }

  abort(): Promise<void> {
    const reason = abandonedError(this.transactions.requestFields.transactionalId);
    return this.#end(() => this.transactions.abort(this.open, reason));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#ending === null) await this.abort();
  }

  /** Only the first call ends the transaction, even an abort-only one. Later calls wait, then reject with its outcome. */
  async #end(end: () => Promise<void>): Promise<void> {
    if (this.#ending !== null) {
      await this.#ending;
      throw endedError(this.transactions.requestFields.transactionalId, this.open.outcome);
    }
    const ended = Promise.withResolvers<void>();
    this.#ending = ended.promise;
    await end().finally(ended.resolve);
  }
}

/** The producer of records, with transactions around it. */
export class SessionTransactionalProducer extends TransactionalProducer {
  readonly #records: Producer;
  readonly #transactions: TransactionManager;
  readonly #deliveryTimeoutMs: number;
  readonly #closing = new Closing();
  /** Resolves when the background transaction that is open has ended. */
  #background: Promise<void> | null = null;

  constructor(records: Producer, transactions: TransactionManager, deliveryTimeoutMs: number) {
    super();
    this.#records = records;
    this.#transactions = transactions;
    this.#deliveryTimeoutMs = deliveryTimeoutMs;
  }

  get state(): ProducerState {
    return this.#records.state;
  }

  get guarantees(): Guarantees {
    return this.#records.guarantees;
  }

  async transaction<T>(work: (tx: Transaction) => Promise<T> | T, options?: TransactionOptions): Promise<T> {
    if (typeof work !== 'function') {
      throw new ConfigError(`transaction needs a function (tx) => …, not ${describe(work)}.`, ['work']);
    }
    while (this.#background !== null) await this.#background;
    if (options?.background !== true) return this.#run(work);
    const ended = Promise.withResolvers<void>();
    this.#background = ended.promise;
    try {
      return await this.#run(work);
    } finally {
      this.#background = null;
      ended.resolve();
    }
  }

  async #run<T>(work: (tx: Transaction) => Promise<T> | T): Promise<T> {
    const open = await this.#transactions.begin();
    const tx = new TransactionHandle(open, this.#transactions, this.#records);
    let result: T;
    try {
      result = await Promise.race([(async () => work(tx))(), open.cut]);
    } catch (error) {
      if (tx.hasFailedWith(error)) throw await this.#transactions.notCommitted(open, open.signal.reason);
      await this.#transactions.abort(open, asError(error));
      throw error;
    }
    await this.#transactions.commit(open);
    return result;
  }

  async begin(): Promise<BegunTransaction> {
    while (this.#background !== null) await this.#background;
    const open = await this.#transactions.begin();
    return new ExplicitTransactionHandle(open, this.#transactions, this.#records);
  }

  async send(): Promise<never> {
    throw outsideError(this.#transactions.requestFields.transactionalId);
  }

  stats(): ProducerStats {
    return this.#records.stats();
  }

  health(): ProducerHealth {
    return this.#records.health();
  }

  close(options?: CloseOptions): Promise<void> {
    return this.#closing.begin(options, (timeoutMs = this.#deliveryTimeoutMs) => this.#close(timeoutMs));
  }

  async #close(timeoutMs: number): Promise<void> {
    await this.#transactions.close(timeoutMs);
    await this.#records.close({ timeoutMs: 0 });
  }
}
