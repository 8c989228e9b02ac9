import type { CloseOptions, SendOptions } from '../call-options.ts';
import type { Guarantees } from '../guarantees.ts';
import type { ProducerHealth } from '../health.ts';
import type { ProducerRecord, RecordMetadata } from '../record.ts';
import type { ProducerState, ProducerStats } from '../stats/stats.ts';
import type { ConsumedRecord, ConsumerGroupMetadata } from './consumed-offsets.ts';

/** What the work of one transaction writes with. */
export interface Transaction {
  /** Aborted, with the reason, as soon as the transaction can't be committed any more: long work may stop then. */
  readonly signal: AbortSignal;

  /**
   * As a producer's `send`. The record is stored when this resolves, and seen by who reads committed records when the transaction has committed.
   *
   * One that fails makes the whole transaction abort, whether anybody looks at the promise or not. So it need not be awaited.
   */
  send(record: ProducerRecord, options?: SendOptions): Promise<RecordMetadata>;

  /** As a producer's `sendBatch`, with the same difference. */
  sendBatch(records: readonly ProducerRecord[], options?: SendOptions): Promise<RecordMetadata[]>;

  /**
   * These records of other topics were consumed by the work. When the transaction commits, their group goes on behind them; else it reads them
   * again. Takes the offsets of the records themselves, in any order.
   *
   * `group` as the consumer knew it when it read them: a member that has lost its partitions since is refused, and the transaction aborted.
   * @throws {ConfigError} when something is missing; the transaction then can't be committed.
   */
  consumed(group: ConsumerGroupMetadata, records: readonly ConsumedRecord[]): void;
}

/**
 * A transaction that was begun apart, and has to be ended. `await using` aborts one that was not committed.
 *
 * The first call ends it. Another `commit` or `abort` waits for that, and rejects with an error whose `outcome` says what became of it.
 */
export interface BegunTransaction extends Transaction, AsyncDisposable {
  /** Waits until every send has settled, and commits. Rejects as {@link TransactionalProducer.transaction} does. */
  commit(): Promise<void>;
  /** Resolves when nothing of the transaction can be seen any more. Never rejects, but for one that is over. */
  abort(): Promise<void>;
}

/**
 * Writes to several partitions so that all of it is seen or nothing, and commits consumed offsets with it. Nothing outside Kafka takes part.
 *
 * Its transactional id outlives the process: who starts with the same id takes over, aborts what was left open, and fences who had it before.
 */
export abstract class TransactionalProducer implements AsyncDisposable {
  abstract get state(): ProducerState;
  /** The settings in force and what they promise. */
  abstract get guarantees(): Guarantees;

  /**
   * Runs `work` in a transaction: commits when it resolves, and aborts when it throws. Resolves with what `work` returned, once it is committed.
   *
   * Rejects with what `work` threw, unchanged, or with a {@link TransactionError} whose `outcome` says what became of the transaction:
   * - `aborted`: a send failed (`cause` says why, whether `work` waited for it or not), its time (`transactionTimeoutMs`) was over, the group's
   *   member has lost its partitions, the producer was closed or fenced. Nothing of it will be seen.
   * - `unknown`: no answer to the commit came within `deliveryTimeoutMs`.
   *
   * One at a time: a second one meanwhile is refused, from within `work` too. `createTransactionPool` runs several.
   */
  abstract transaction<T>(work: (tx: Transaction) => Promise<T> | T): Promise<T>;

  /**
   * Begins a transaction that the caller ends. {@link transaction} is safer: it can't be forgotten. One that is still open after
   * `transactionTimeoutMs` is aborted, and `commit` then says so.
   */
  abstract begin(): Promise<BegunTransaction>;

  /** Only says what to write instead: records go through a transaction. Rejects with a {@link TransactionError}. */
  abstract send(record: never): Promise<never>;

  /** As {@link send}. */
  sendBatch(records: never): Promise<never> {
    return this.send(records);
  }

  /** Counters since the start, and gauges of now. */
  abstract stats(): ProducerStats;

  /** Whether it can send, since when not, and why: plain JSON, for probes and dashboards. */
  abstract health(): ProducerHealth;

  /**
   * Aborts a transaction that is being worked on, lets a commit come to its end, and closes the transport. `timeoutMs` bounds it.
   * May be called again: the same promise.
   */
  abstract close(options?: CloseOptions): Promise<void>;

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
