import { ConfigError, leftoverRefusalsIn } from '@sendonce/foundation';
import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import { kindOf } from '../errors.ts';
import { isKeyHeader, keyHeader } from './forwarded.ts';
import type { ProducerRecord } from './record.ts';

/** Reads a record's business key; `undefined` when it has none. Called synchronously, once per record. */
export type IdempotencyKeyReader = (record: ProducerRecord) => string | Uint8Array | undefined;

/** As a header's value, it stands for the record's business key, which may not be known until the record is written. */
export const keyPlaceholder: Uint8Array = new Uint8Array(0);

/**
 * The record with the header `idempotency-key` added after its own headers. An existing header of that name, in any letter case,
 * gives the key unless it is blank. Earlier consumers read only the lower-case name, so that is always present.
 * The caller's record is not modified.
 * @throws {ConfigError} when `read` throws or returns what can't be a key.
 */
export function withIdempotencyKey(record: ProducerRecord, read: IdempotencyKeyReader): ProducerRecord {
  const keyed = withKeyHeader(record, read);
  const pairs = headerPairs(keyed.headers);
  if (!pairs.some(([, value]) => value === keyPlaceholder)) return keyed;
  const key = pairs.findLast(([name]) => name === keyHeader)?.[1] ?? null;
  return { ...keyed, headers: pairs.map(([name, value]) => [name, value === keyPlaceholder ? key : value] as const) };
}

function withKeyHeader(record: ProducerRecord, read: IdempotencyKeyReader): ProducerRecord {
  const pairs = headerPairs(record.headers);
  const own = pairs.filter(isKeyHeader);
  const usable = own.filter(([, value]) => value === null || !isBlank(value));
  if (usable.some(([name]) => name === keyHeader)) return record;
  const idempotencyKey = usable.at(-1)?.[1] ?? readKey(record, read);
  if (idempotencyKey === undefined) {
    if (own.length === usable.length) return record;
    throw wrongKey(`returned no key for a record whose ${keyHeader} header is blank`, 'Set a key, or omit the header.');
  }
  const others = pairs.filter((pair) => !own.includes(pair) || usable.includes(pair));
  const { topic, key, value, partition, timestamp } = record;
  return { ...record, topic, key, value, headers: [...others, [keyHeader, idempotencyKey]], partition, timestamp };
}

const utf8 = new TextDecoder();

function isBlank(key: string | Uint8Array): boolean {
  return (typeof key === 'string' ? key : utf8.decode(key)).trim() === '';
}

function readKey(record: ProducerRecord, read: IdempotencyKeyReader): string | Uint8Array | undefined {
  let key: unknown;
  try {
    key = read(record);
  } catch (cause) {
    // The refusal to derive a key, for a failed run or an unnamed message, is no fault of the option, and names its own remedy.
    const isUnnamed = cause instanceof ConfigError && cause.fields.includes('message');
    if (isUnnamed || leftoverRefusalsIn(cause).length > 0) throw cause;
    throw wrongKey('threw', 'Correct it, or return undefined for a record without a key.', { cause });
  }
  if (key === undefined) return undefined;
  if (typeof key !== 'string' && !(key instanceof Uint8Array)) {
    throw wrongKey(`returned ${kindOf(key)}`, 'Return text, bytes, or undefined for a record without a key.');
  }
  if (isBlank(key)) {
    const what = key.length === 0 ? 'an empty key' : 'a blank key (only white space)';
    throw wrongKey(`returned ${what}`, 'Return a unique key, or consumers would treat all such records as duplicates.');
  }
  // UTF-8 would turn a lone surrogate into U+FFFD, and two different keys into one.
  if (typeof key === 'string' && !key.isWellFormed()) {
    throw wrongKey('returned text with a lone surrogate', 'Return bytes instead.');
  }
  return key;
}

function wrongKey(what: string, advice: string, options?: ErrorOptions): ConfigError {
  return new ConfigError(
    `Option idempotencyKey ${what}. ${advice} The record was not sent.`,
    ['idempotencyKey'],
    options,
  );
}
