import type { ProducerHealth } from '../observe/health.ts';
import type { OnSettled } from '../partition/settler.ts';
import type { ProducerRecord, RecordMetadata } from '../record/record.ts';
import type { Guarantees } from '../status/guarantees.ts';
import type { ProducerState, ProducerStats } from '../status/stats.ts';
import type { CloseOptions, SendOptions } from './call-options.ts';

/**
 * An idempotent Kafka producer: each record is written once and in order, or fails with an error whose `deliveryStatus`
 * says whether it may have been written.
 *
 * `createProducer` returns one that lasts for a single producer session; `createProducerPool` returns one that lasts for the life
 * of the process. Use this class as the token for dependency injection.
 */
export abstract class Producer implements AsyncDisposable {
  abstract get state(): ProducerState;

  /** The effective settings and the delivery guarantees that follow from them. */
  abstract get guarantees(): Guarantees;

  /**
   * Sends one record and resolves once it is acknowledged as `acks` requires.
   *
   * Waits up to `maxBlockMs` for topic metadata and buffer memory, in call order. The record is copied during the call, so its
   * buffers can be reused immediately.
   *
   * Rejects with `ConfigError` (invalid record), `BufferFullError`, `ProducerClosedError`, or `DeliveryError` or a subclass,
   * whose `deliveryStatus` says whether the record may have been written.
   */
  abstract send(record: ProducerRecord, options?: SendOptions): Promise<RecordMetadata>;

  /**
   * Sends several records, waits until all have succeeded or failed, and resolves with their metadata in input order.
   *
   * Rejects with `SendBatchError` if any record failed. Its `results` has one entry per record; the other records were written.
   */
  abstract sendBatch(records: readonly ProducerRecord[], options?: SendOptions): Promise<RecordMetadata[]>;

  /**
   * Sends one record without allocating a promise, which is the fastest way to produce. `onSettled` is called once, outside the
   * caller's async context. If it throws or rejects, that is only counted in `stats().hookFailures`. Without a callback, a
   * failure is reported as an `unheard-failures` (unhandled failures) event and counted in `stats()`.
   *
   * Either the record is accepted, or the call throws and the record is discarded. Returns `false` to signal backpressure when
   * the record was accepted but half of `bufferMemory` is in use: await {@link ready} before sending more.
   * @throws {ConfigError | BufferFullError | RecordTooLargeError | ProducerClosedError}
   */
  abstract enqueue(record: ProducerRecord, onSettled?: OnSettled): boolean;

  /** Resolves when {@link enqueue} has room again, or the producer has stopped. */
  abstract ready(): Promise<void>;

  /**
   * Returns the partition that the record would be sent to now: its explicit partition, the one for its key, or the current
   * sticky partition. Returns a promise while the topic's metadata is unknown, which rejects as {@link send} would.
   */
  abstract partitionFor(record: ProducerRecord): number | Promise<number>;

  /**
   * Sends buffered records without waiting for `lingerMs`, and resolves once all records accepted before the call have succeeded
   * or failed. Never rejects.
   */
  abstract flush(): Promise<void>;

  /**
   * Shuts down gracefully: stops accepting records, flushes pending ones and closes the transport. Records still pending at the
   * timeout fail individually, each with its delivery status. Repeated calls return the same promise. Rejects only with a
   * `ConfigError` for invalid options, never because of undelivered records.
   */
  abstract close(options?: CloseOptions): Promise<void>;

  /** Returns cumulative counters and current gauges. */
  abstract stats(): ProducerStats;

  /** Reports whether the producer can send and, if not, since when and why. Plain JSON, for health probes and dashboards. */
  abstract health(): ProducerHealth;

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
