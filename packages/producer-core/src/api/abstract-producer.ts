import type { ProducerHealth } from '../observe/health.ts';
import type { OnSettled } from '../partition/settler.ts';
import type { ProducerRecord, RecordMetadata } from '../record/record.ts';
import type { Guarantees } from '../status/guarantees.ts';
import type { ProducerState, ProducerStats } from '../status/stats.ts';
import type { CloseOptions, SendOptions } from './call-options.ts';

/**
 * An idempotent Kafka producer.
 *
 * Each record is stored once and in order, or fails with an error whose `deliveryStatus` says whether it may have been stored.
 *
 * `createProducer` returns a producer that keeps one producer session. `createProducerPool` returns one that lasts for the life
 * of the process, as does `sendonce.producer`. Use this class as the token for dependency injection.
 * @see docs/reference/producing.md
 */
export abstract class Producer implements AsyncDisposable {
  /**
   * The producer's state.
   *
   * It is `'fenced'` once a fatal error has stopped the producer. A pool goes back to `'initializing'` instead.
   */
  abstract get state(): ProducerState;

  /**
   * What the producer's options guarantee, such as `ordered` and `exactlyOncePerSession`.
   *
   * Its `promises` and `limits` say the same in sentences. A pool throws `NOT_STARTED` until it has created a producer, so
   * await `start()` first.
   */
  abstract get guarantees(): Guarantees;

  /**
   * Sends one record, and resolves when Kafka has acknowledged it.
   *
   * Concurrent calls share batches, and keep their order in each partition. A call waits up to `maxBlockMs` for the topic's
   * metadata and for buffer memory. The record is copied during the call, so you can reuse its buffers at once.
   *
   * If the broker rejects a record, only that record fails, unless its batch is in a transaction or may already have been
   * written. Records for a deleted topic fail within about three seconds, or later if a broker may be restarting.
   * @throws A `DeliveryError`, such as `DELIVERY_TIMEOUT`, `UNKNOWN_TOPIC` or `RECORD_TOO_LARGE`. Its `deliveryStatus` says
   * whether the record may have been stored.
   * @throws `BUFFER_FULL` if `bufferMemory` stays full for `maxBlockMs`, and at once if too many sends wait in an outage.
   * @throws `PRODUCER_CLOSED` after `close()`.
   * @throws A `ConfigError` if the record is invalid.
   * @throws The reason of `signal`, if that aborts while the record waits for memory or metadata.
   * @example
   * ```ts
   * const { topic, partition, offset, timestamp } = await producer.send({ topic: 'payments', value: '20.00 EUR' });
   * ```
   * @see docs/reference/producing.md#handling-failures
   */
  abstract send(record: ProducerRecord, options?: SendOptions): Promise<RecordMetadata>;

  /**
   * Sends several records, and resolves to their metadata in the same order.
   *
   * The call is not atomic: some records can fail while the others are stored. It ends when each has succeeded or failed.
   * @throws A `SendBatchError` if any record has failed. Its `results` has `{ metadata, error }` for each record, where `error`
   * is `null` or an error of {@link send}.
   * @example
   * ```ts
   * const [first, second] = await producer.sendBatch([
   *   { topic: 'payments', value: '20.00 EUR', headers: { source: 'web' } },
   *   { topic: 'payments', key: 'account-8', value: null }, // a tombstone
   * ]);
   * ```
   */
  abstract sendBatch(records: readonly ProducerRecord[], options?: SendOptions): Promise<RecordMetadata[]>;

  /**
   * Sends one record without a promise, which is the fastest way.
   *
   * It never waits: it either accepts the record or throws. It returns `false` if it has accepted the record but half of
   * `bufferMemory` is in use. Then await {@link ready} before you send more.
   *
   * A later `DeliveryError` goes to `onSettled`, so always pass that callback. Without one, a failure is only reported by the
   * hook event `unheard-failures`, and counted in `stats()`. The callback is called once, outside the caller's async context.
   * If it throws or rejects, that is only counted in `stats().hookFailures`.
   * @throws `BUFFER_FULL` if no memory is left, or a pool has no producer. `enqueue` does not create one, so await
   * {@link ready} first.
   * @throws `RECORD_TOO_LARGE` if the record exceeds `maxRequestSize`.
   * @throws `PRODUCER_CLOSED` after `close()`.
   * @throws A `ConfigError` if the record is invalid.
   * @example
   * ```ts
   * const hasRoom = producer.enqueue({ topic: 'clicks', value: 'home' }, (error) => error && console.error(error));
   * if (!hasRoom) await producer.ready();
   * ```
   */
  abstract enqueue(record: ProducerRecord, onSettled?: OnSettled): boolean;

  /**
   * Resolves when {@link enqueue} has room again, or the producer has stopped.
   *
   * A pool first creates its producer if it has none.
   * @throws The error of a pool's `create`.
   * @example
   * ```ts
   * await producer.ready();
   * ```
   */
  abstract ready(): Promise<void>;

  /**
   * Returns the partition to which the record would go now, and sends nothing.
   *
   * While the topic's metadata is unknown or older than `metadataMaxAgeMs`, it returns a promise.
   * @throws The errors of {@link send}, if the record is invalid, the topic is missing or the producer is closed.
   * @example
   * ```ts
   * const partition = await producer.partitionFor({ topic: 'payments', key: 'account-7', value: null });
   * ```
   */
  abstract partitionFor(record: ProducerRecord): number | Promise<number>;

  /**
   * Sends the buffered records without waiting for `lingerMs`.
   *
   * It resolves when each record that was accepted before the call has succeeded or failed. It never rejects: a record's error
   * goes to its own promise or callback.
   * @example
   * ```ts
   * await producer.flush();
   * ```
   */
  abstract flush(): Promise<void>;

  /**
   * Refuses new records, sends the pending ones, and closes the transport.
   *
   * A record that is still pending at the timeout fails by itself, with its `deliveryStatus`, and does not make `close` reject.
   * Repeated calls return the same promise, and `await using` calls it too.
   * @throws A `ConfigError` for invalid options.
   * @example
   * ```ts
   * await producer.close({ timeoutMs: 10_000 });
   * ```
   */
  abstract close(options?: CloseOptions): Promise<void>;

  /**
   * Returns the producer's counters and gauges, as plain JSON.
   *
   * A pool returns those of its current producer, so they start from 0 when that is replaced.
   * @example
   * ```ts
   * const { recordsAcknowledged, retries, pendingRecords, bufferUsedBytes } = producer.stats();
   * ```
   */
  abstract stats(): ProducerStats;

  /**
   * Says whether the producer can send, as plain JSON.
   *
   * If it cannot, the result says since when, and why. If the producer is idle, the call starts a check of the brokers. In a
   * pool that has no producer, it starts to create one.
   * @example
   * ```ts
   * const { canSend, reason } = producer.health();
   * if (!canSend) console.warn(reason);
   * ```
   */
  abstract health(): ProducerHealth;

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
