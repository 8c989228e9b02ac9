import type { CloseOptions, SendOptions } from './call-options.ts';
import type { Guarantees } from './guarantees.ts';
import type { ProducerHealth } from './health.ts';
import type { OnSettled } from './partition/settler.ts';
import type { ProducerRecord, RecordMetadata } from './record.ts';
import type { ProducerState, ProducerStats } from './stats/stats.ts';

/**
 * Sends records so that each is stored once, in order, or fails with a fate.
 *
 * What applications ask for and inject: `createProducer` makes one that lasts as long as its session with the brokers,
 * `createProducerPool` one for the whole life of a process. Where a container injects by class, this is the class to name.
 */
export abstract class Producer implements AsyncDisposable {
  abstract get state(): ProducerState;

  /** The settings in force and what they promise. */
  abstract get guarantees(): Guarantees;

  /**
   * Sends one record. Resolves when it is stored as `acks` asks.
   *
   * Waits up to `maxBlockMs` for the topic's metadata and for memory, in the order of the calls. The record's bytes are taken at
   * the call; its buffers may be reused at once.
   *
   * Rejects with `ConfigError` (the record is wrong), `BufferFullError`, `ProducerClosedError`, `DeliveryError` or one of its kinds:
   * its `fate` says whether the record may be stored.
   */
  abstract send(record: ProducerRecord, options?: SendOptions): Promise<RecordMetadata>;

  /**
   * Sends many records. Waits until every one is settled, then resolves with their places in the order given.
   *
   * Rejects with `SendBatchError` when any of them failed: its `results` has one entry per record. Others are stored.
   */
  abstract sendBatch(records: readonly ProducerRecord[], options?: SendOptions): Promise<RecordMetadata[]>;

  /**
   * Sends one record without a promise: the fastest way. `onSettled` is called once, outside the caller's async context; one
   * that throws, or is async and rejects, is counted in `stats().hookFailures` and changes nothing else. Without it, a failure is
   * an event (`unheard-failures`) and a count in `stats()`.
   *
   * The record is taken, or an error thrown and nothing kept. Returns false when it is taken but half of `bufferMemory` is in
   * use: wait for {@link ready} before the next one.
   * @throws {ConfigError | BufferFullError | RecordTooLargeError | ProducerClosedError}
   */
  abstract enqueue(record: ProducerRecord, onSettled?: OnSettled): boolean;

  /** Resolves when {@link enqueue} has room again, or the producer has stopped. */
  abstract ready(): Promise<void>;

  /**
   * The partition a record would go to now: its own, its key's, or for records without a key the present one.
   * A promise while the topic's metadata is not known; it rejects as {@link send} would.
   */
  abstract partitionFor(record: ProducerRecord): number | Promise<number>;

  /** Resolves when everything taken before the call is settled, whatever became of it. Waits no `lingerMs`. Never rejects. */
  abstract flush(): Promise<void>;

  /**
   * Takes no more records, settles those it has, closes the transport. What is not settled in time rejects, record by record, with
   * its fate. May be called again: the same promise. Never rejects for what could not be delivered, only with a `ConfigError` for
   * options that are wrong.
   */
  abstract close(options?: CloseOptions): Promise<void>;

  /** Counters since the start, and gauges of now. */
  abstract stats(): ProducerStats;

  /** Whether it can send, since when not, and why: plain JSON, for probes and dashboards. */
  abstract health(): ProducerHealth;

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
