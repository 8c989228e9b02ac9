import type { CloseOptions, SendOptions } from '../api/call-options.ts';
import type { ProducerHealth } from '../observe/health.ts';
import type { ProducerRecord, RecordMetadata } from '../record/record.ts';
import type { Guarantees } from '../status/guarantees.ts';
import type { ProducerState, ProducerStats } from '../status/stats.ts';
import type { ConsumedRecord, ConsumerGroupMetadata } from './consumed-offsets.ts';

/** The handle through which a transaction's callback produces records and commits offsets. */
export interface Transaction {
  /** Aborts, with the reason, as soon as the transaction can no longer commit, so that long-running work can stop. */
  readonly signal: AbortSignal;

  /**
   * Like `Producer.send`. The record is written when this resolves, and visible to `read_committed` consumers once the
   * transaction commits.
   *
   * A failed send aborts the whole transaction even if its promise is ignored, so it need not be awaited.
   */
  send(record: ProducerRecord, options?: SendOptions): Promise<RecordMetadata>;

  /** Like `Producer.sendBatch`, with the same differences as {@link send}. */
  sendBatch(records: readonly ProducerRecord[], options?: SendOptions): Promise<RecordMetadata[]>;

  /**
   * Adds the offsets of consumed records to the transaction, like Java's `sendOffsetsToTransaction`. If it commits, the group
   * resumes after them; otherwise it reads them again. Pass the records' own offsets (not offset + 1), in any order.
   *
   * `group` must be the metadata from when the records were read: if the member has lost its partitions in a rebalance since, the
   * offset commit is rejected and the transaction aborts.
   * @throws {ConfigError} if an argument is invalid; the transaction then cannot commit.
   *
   * @limit Kafka transactions: A handler that opens its own transaction and calls `tx.consumed(context.group, messages)` is less safe than
   * the consumer's `transactions` option. The consumer also commits offsets outside that transaction. If such a commit arrives late, a
   * crash just afterwards can repeat output. Kafka does not order the commits of two clients. Use the `transactions` option.
   */
  consumed(group: ConsumerGroupMetadata, records: readonly ConsumedRecord[]): void;
}

/**
 * A transaction from `begin()`, which the caller must end. `await using` aborts it unless it was committed.
 *
 * The first `commit` or `abort` ends it. Later calls wait for that, then reject with an error that has its `outcome`.
 */
export interface BegunTransaction extends Transaction, AsyncDisposable {
  /** Waits for all sends to complete, then commits. Rejects as {@link TransactionalProducer.transaction} does. */
  commit(): Promise<void>;
  /** Aborts the transaction, and resolves once none of it can become visible. Rejects only if it had already ended. */
  abort(): Promise<void>;
}

/** Options of {@link TransactionalProducer.transaction}. */
export interface TransactionOptions {
  /**
   * Makes other transactions wait for this one, instead of rejecting with `TRANSACTION_OPEN`.
   *
   * Use it for a short transaction that the rest of the application cannot foresee, such as a consumer's offset commit. `work`
   * must not begin another transaction.
   * @defaultValue `false`
   */
  readonly background?: boolean | undefined;
}

/**
 * Writes to several partitions and commits consumed offsets atomically. Systems outside Kafka do not take part.
 *
 * The transactional ID outlives the process: a new producer with the same ID fences the previous one and aborts its open
 * transaction.
 */
export abstract class TransactionalProducer implements AsyncDisposable {
  /** The producer's state. It is `'fenced'` once a fatal error has stopped the producer. */
  abstract get state(): ProducerState;
  /** The effective settings and the delivery guarantees that follow from them. */
  abstract get guarantees(): Guarantees;

  /**
   * Runs `work` in a transaction, which commits if it resolves and aborts if it throws. Resolves with its result after the
   * commit.
   *
   * Rejects with the error that `work` threw, unchanged, or with a {@link TransactionError} whose `outcome` is:
   * - `aborted`: a send failed (see `cause`), whether or not it was awaited; `transactionTimeoutMs` passed; the group member lost
   *   its partitions; or the producer was closed or fenced. None of the transaction becomes visible.
   * - `unknown`: the commit got no response within `deliveryTimeoutMs`.
   *
   * Only one transaction can be open at a time; a concurrent or nested call rejects. Use `createTransactionPool` to run several.
   */
  abstract transaction<T>(work: (tx: Transaction) => Promise<T> | T, options?: TransactionOptions): Promise<T>;

  /**
   * Begins a transaction that the caller must commit or abort. {@link transaction} is safer, since it always ends it. A
   * transaction still open after `transactionTimeoutMs` is aborted, and `commit` then rejects.
   */
  abstract begin(): Promise<BegunTransaction>;

  /** Always rejects with a {@link TransactionError}: send records through a transaction instead. */
  abstract send(record: never): Promise<never>;

  /** Always rejects, as {@link send} does. */
  sendBatch(records: never): Promise<never> {
    return this.send(records);
  }

  /** Returns cumulative counters and current gauges. */
  abstract stats(): ProducerStats;

  /** Reports whether the producer can send and, if not, since when and why. Plain JSON, for health probes and dashboards. */
  abstract health(): ProducerHealth;

  /**
   * Aborts an open transaction, waits for a commit in progress, and closes the transport, all within `timeoutMs`. Repeated calls
   * return the same promise.
   */
  abstract close(options?: CloseOptions): Promise<void>;

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
