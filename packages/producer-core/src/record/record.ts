import { ConfigError, fieldOf, reasonOf, SendonceError } from '@sendonce/foundation';
import { isPlainObject } from '@sendonce/foundation/option-reader';
import type { RecordBytes, RecordHeaders } from '@sendonce/kafka-protocol/record-batch';
import { kindOf } from '../errors.ts';

export type { RecordBytes, RecordHeaders };

/** A record to send. Only `topic` and `value` are required, and text is encoded as UTF-8. */
export interface ProducerRecord {
  /** The topic's name. */
  readonly topic: string;
  /**
   * The record key, which chooses the partition.
   *
   * A record key leads to the same partition as with the Java client. Records without one fill a batch for one partition at a
   * time. `partition` or a `partitioner` overrides both rules.
   */
  readonly key?: RecordBytes | undefined;
  /** The record's value, or `null` for a tombstone. Text is sent as UTF-8. Serialise an object yourself. */
  readonly value: RecordBytes;
  /**
   * The record's headers, as an object or as `[name, value]` pairs. Each value is text, bytes or `null`.
   *
   * If you copy an event's headers to a new record, including its idempotency key, consumers can mistake one for the other. `publish`
   * removes a copied `idempotency-key` header, but `producer.send` does not, and neither removes an ID header of your own. Remove such
   * headers yourself.
   */
  readonly headers?: RecordHeaders | undefined;
  /** The partition to send to, whatever the record key or the `partitioner` says. */
  readonly partition?: number | undefined;
  // See rule C19 (expiry of the broker's producer state).
  /**
   * The record's time, in milliseconds since the Unix epoch.
   *
   * An old timestamp can let a retry duplicate the record, because brokers forget a producer by its records' timestamps.
   *
   * By default, the timestamp is the time of sending. For an event in the outbox, that is when the relay sends it.
   * @defaultValue the time of sending
   * @see docs/reference/producer-runbook.md#old-timestamps
   */
  readonly timestamp?: number | undefined;
}

/** What all records of an acknowledged batch share. */
export interface BatchAcknowledgement {
  readonly topic: string;
  readonly partition: number;
  /** -1n if the batch was written but no response gave its offset. */
  readonly baseOffset: bigint;
  /** -1 unless the topic uses LogAppendTime. */
  readonly logAppendTimeMs: number;
}

/**
 * The position of an acknowledged record. It is plain data that can be compared, copied and cloned. The class only adds `toJSON`,
 * which copies lack. For comparisons that check prototypes (`toStrictEqual`, `assert.deepStrictEqual`), pass `{ ...metadata }`.
 */
export class RecordMetadata {
  /** The record's topic. */
  readonly topic: string;
  /** The partition that has stored the record. */
  readonly partition: number;
  /**
   * The record's offset in its partition.
   *
   * It is `-1n` with `acks: 'none'`, or if the broker recognised a retry but no longer knew the record's offset.
   */
  readonly offset: bigint;
  /** The record's timestamp, or the broker's if the topic uses LogAppendTime, in milliseconds since the Unix epoch. */
  readonly timestamp: number;

  constructor(topic: string, partition: number, offset: bigint, timestamp: number) {
    this.topic = topic;
    this.partition = partition;
    this.offset = offset;
    this.timestamp = timestamp;
  }

  /**
   * Returns the metadata with its offset as text, since JSON has no BigInt.
   * @example
   * ```ts
   * console.log(JSON.stringify(await producer.send({ topic: 'payments', value: '20.00 EUR' })));
   * ```
   */
  toJSON(): { topic: string; partition: number; offset: string; timestamp: number } {
    const { topic, partition, offset, timestamp } = this;
    return { topic, partition, offset: String(offset), timestamp };
  }
}

/** A number as it is, anything else by its kind. */
export function shown(value: unknown): string {
  return typeof value === 'number' ? String(value) : kindOf(value);
}

function isRecordBytes(value: unknown): value is RecordBytes {
  return typeof value === 'string' || value === null || value instanceof Uint8Array;
}

function wrongBytes(field: string, value: unknown): ConfigError {
  const hint = field === 'value' ? hintForValue(value) : '';
  return new ConfigError(
    `The record's ${field} must be a Buffer, Uint8Array, string or null, not ${kindOf(value)}.${hint}`,
    [field],
  );
}

function hintForValue(value: unknown): string {
  if (value === undefined) return ' Write `value: null` for a tombstone.';
  return Array.isArray(value) || isPlainObject(value) ? ' Serialize it first, for example with JSON.stringify.' : '';
}

/** What kafkajs's `send` takes. */
function manyInOne(): ConfigError {
  return new ConfigError(
    'A record has one value, not a messages array. Call send for each message, or sendBatch with an array of records.',
    ['messages'],
  );
}

function wrongHeaders(headers: unknown): ConfigError {
  const isIterable = typeof headers === 'object' && headers !== null && Symbol.iterator in headers;
  const hint = isIterable ? ' If it is an iterable of such pairs, write `headers: [...it]`.' : '';
  return new ConfigError(
    `The record's headers must be a plain object or an array of [name, value] pairs, not ${kindOf(headers)}.${hint}`,
    ['headers'],
  );
}

/** @throws {ConfigError} naming the header. */
export function checkHeaders(headers: unknown): void {
  if (headers === null || typeof headers !== 'object') throw wrongHeaders(headers);
  if (Array.isArray(headers)) {
    for (let index = 0; index < headers.length; index++) {
      const pair: unknown = headers[index];
      if (!Array.isArray(pair) || pair.length !== 2 || typeof pair[0] !== 'string') {
        throw new ConfigError(`The record's headers[${index}] must be a pair [name, value] with a string name.`, [
          'headers',
        ]);
      }
      if (!isRecordBytes(pair[1])) throw wrongBytes(`headers[${index}] ("${pair[0]}")`, pair[1]);
    }
    return;
  }
  if (!isPlainObject(headers)) throw wrongHeaders(headers);
  for (const [name, value] of Object.entries(headers)) {
    if (Array.isArray(value)) {
      for (const each of value) if (!isRecordBytes(each)) throw wrongBytes(`headers["${name}"][]`, each);
    } else if (!isRecordBytes(value)) throw wrongBytes(`headers["${name}"]`, value);
  }
}

/**
 * Refuses what can't be sent, before anything of it is kept.
 * @throws {ConfigError} naming the field.
 */
export function checkRecord(record: ProducerRecord): void {
  if (record === null || typeof record !== 'object') {
    throw new ConfigError(`A record must be an object { topic, value, … }, not ${kindOf(record)}.`, ['record']);
  }
  const { topic, key, value, headers, partition, timestamp } = record;
  if (typeof topic !== 'string' || topic === '') {
    throw new ConfigError(
      `The record's topic must be a non-empty string, not ${topic === '' ? "''" : kindOf(topic)}.`,
      ['topic'],
    );
  }
  if (!isRecordBytes(value)) {
    if (value === undefined && 'messages' in record) throw manyInOne();
    throw wrongBytes('value', value);
  }
  if (key !== undefined && !isRecordBytes(key)) throw wrongBytes('key', key);
  if (headers !== undefined) checkHeaders(headers);
  if (partition !== undefined && !(Number.isInteger(partition) && partition >= 0)) {
    throw new ConfigError(`The record's partition must be a non-negative integer, not ${shown(partition)}.`, [
      'partition',
    ]);
  }
  if (timestamp !== undefined && !(Number.isSafeInteger(timestamp) && timestamp >= 0)) {
    throw new ConfigError(
      `The record's timestamp must be an integer number of milliseconds since the Unix epoch, not ${shown(timestamp)}.`,
      ['timestamp'],
    );
  }
}

/** Why the caller gave up, whatever type it chose. `null` would be read as success, so it gets the error that `abort()` gives. */
export function abortReason({ reason }: AbortSignal): Error {
  return reason ?? new DOMException('This operation was aborted', 'AbortError');
}

/** The error for a send that threw. A record whose getters throw counts as invalid. */
export function refusalOf(error: unknown, signal: AbortSignal | undefined): Error {
  if (error instanceof SendonceError) return error;
  if (signal?.aborted === true && error === signal.reason) return abortReason(signal);
  return new ConfigError(
    `The record can't be read: ${error instanceof Error ? reasonOf(error) : kindOf(error)}. It was not sent.`,
    ['record'],
    { cause: error },
  );
}

/** The topic of whatever was given as a record. */
export function topicOf(record: unknown): string | null {
  const topic = fieldOf(record, 'topic');
  return typeof topic === 'string' ? topic : null;
}
