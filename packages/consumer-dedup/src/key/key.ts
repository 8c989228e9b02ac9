import { hash } from 'node:crypto';
import { KeyError } from '../model/errors.ts';
import {
  type ConsumedMessage,
  type HeaderValue,
  headerNames,
  headerValues,
  type MessageSource,
} from '../model/message.ts';
import { fail, lowerCase, notAsync } from '../model/option-values.ts';
import { hasRegistryFrame, jsonDocument, jsonText, parseJsonPointer, resolveJsonPointer } from './json-text.ts';

/** The default header for the business key. A producer can set it from the record. */
export const idempotencyKeyHeader = 'idempotency-key';
/** @deprecated Use {@link idempotencyKeyHeader}. */
export const IDEMPOTENCY_KEY_HEADER = 'idempotency-key';

/** What a key may be: text (used as UTF-8), bytes, or an integer (used as its decimal text). */
export type KeyValue = string | Uint8Array | number | bigint;

/**
 * Where to read the business key (rule D1): a header (case-insensitive), a JSON pointer into the
 * value, the record key, a function, or a list of these. `undefined`, `null` and a blank key or part all
 * mean that the message has none.
 */
export type KeySource<M extends ConsumedMessage = ConsumedMessage> = KeyPart<M> | readonly KeyPart<M>[];

/** One source of a key. */
export type KeyPart<M extends ConsumedMessage = ConsumedMessage> =
  | { readonly header: string }
  | { readonly jsonPointer: string }
  | 'record-key'
  | ((message: M) => KeyValue | null | undefined);

/**
 * Keys up to this many bytes are stored verbatim; longer ones as their SHA-256, never truncated.
 */
export const maxPlainKeyBytes = 200;
/** @deprecated Use {@link maxPlainKeyBytes}. */
export const MAX_PLAIN_KEY_BYTES = 200;

const hashedPrefix = Buffer.from('sha256:');
const positionPrefix = Buffer.from('position:');

/**
 * Reads a message's key as the bytes that stores keep; `null` when it has none. Throws {@link KeyError} for one that can't be used.
 * `onFormer` is called where earlier releases read something else: a blank key, or none (`null`) for a header in another letter case.
 */
export type KeyReader = (message: ConsumedMessage, onFormer?: OnFormer) => Buffer | null;
type OnFormer = (key: Buffer | null) => void;

/**
 * Builds the reader for a {@link KeySource}. Throws {@link DedupConfigError}, naming the option, if
 * it is invalid.
 */
export function createKeyReader(source: KeySource, option = 'key'): KeyReader {
  const read = createSourceReader(source, option);
  return (message, onFormer) => {
    const value = read(message, onFormer);
    if (value === null || value === undefined) return null;
    const bytes = keyBytes(value);
    if (!isBlank(bytes)) return storedKey(bytes);
    if (bytes.length > 0) onFormer?.(storedKey(bytes));
    return null;
  };
}

function createSourceReader(
  source: KeySource,
  option: string,
): (message: ConsumedMessage, onFormer: OnFormer | undefined) => unknown {
  if (typeof source === 'function') return (message) => notAsync(option, source(message));
  if (Array.isArray(source) && source.length > 0) return partsReader(source, option);
  if (lowerCase(source) === 'record-key') return (message) => message.key;
  if (typeof source === 'object' && source !== null) {
    if ('header' in source && typeof source.header === 'string' && source.header !== '') {
      return headerReader(source.header);
    }
    if ('jsonPointer' in source && typeof source.jsonPointer === 'string') {
      const tokens = parseJsonPointer(source.jsonPointer, option);
      return ({ value, decodedValue }) => {
        if (value === null || value === undefined) return null;
        // JSON is read from its text, so that a decoder changes no stored key and rounds no number.
        const isDecoded = typeof decodedValue === 'object' && jsonDocument(value) === null;
        return isDecoded ? resolveJsonPointer(decodedValue, tokens) : readJson(value, source.jsonPointer, tokens);
      };
    }
  }
  const forms = "{ header: 'name' }, { jsonPointer: '/path' }, 'record-key' or a function, or a list of these";
  return fail(option, `must be ${forms}, not ${JSON.stringify(source)}`);
}

/** Joins the parts with spaces. Keys are stored, so this must never change. */
function partsReader(sources: readonly KeyPart[], option: string): (message: ConsumedMessage) => Buffer | null {
  const readers = sources.map((source) => createSourceReader(source, option));
  return (message) => {
    const parts = readers.map((read) => keyBytes(read(message, undefined) ?? ''));
    if (parts.some(isBlank)) return null;
    if (parts.length === 1) return parts[0]!;
    const escaped = parts.map((part) => part.toString('latin1').replace(/[ %]/g, encodeURIComponent));
    return Buffer.from(escaped.join(' '), 'latin1');
  };
}

/** The header with exactly this name comes first, so that keys which are stored already stay the same. */
function headerReader(name: string): (message: ConsumedMessage, onFormer: OnFormer | undefined) => Buffer | null {
  const folded = (each: string): string => each.trim().toLowerCase();
  const wanted = folded(name);
  return ({ headers }, onFormer) => {
    const exact = onlyValue(headerValues(headers, name), name);
    if (exact !== null && !isBlank(exact)) return exact;
    const spellings = headerNames(headers).filter((each) => each !== name && folded(each) === wanted);
    const other = onlyValue(
      spellings.flatMap((each) => headerValues(headers, each)),
      name,
    );
    if (other === null || isBlank(other)) return exact;
    onFormer?.(exact === null || exact.length === 0 ? null : storedKey(exact));
    return other;
  };
}

/** A blank value counts only where there is no other. */
function onlyValue(values: readonly HeaderValue[], name: string): Buffer | null {
  let found: Buffer | null = null;
  for (const value of values) {
    if (value === null || value === undefined) continue;
    const bytes = keyBytes(value);
    if (found === null || isBlank(found)) found = bytes;
    else if (!isBlank(bytes) && !bytes.equals(found)) {
      throw new KeyError(
        `the header ${JSON.stringify(name)} occurs ${values.length} times with different values`,
        'UNUSABLE_KEY',
      );
    }
  }
  return found;
}

/** Empty, or nothing but whitespace and invisible characters: what an unset field or template leaves. */
function isBlank(key: Buffer): boolean {
  const first = key[0] ?? 0x20;
  return (first <= 0x20 || first >= 0xc2) && /^[\s\u0085\u200b\u2060]*$/.test(key.toString());
}

function readJson(value: Uint8Array | string, pointer: string, tokens: readonly string[]): unknown {
  const unreadable = (problem: string, cause: unknown): KeyError => {
    const framed = hasRegistryFrame(value)
      ? ' after its schema registry frame (Avro or Protobuf needs the decode option of the consumer, or a function as key)'
      : '';
    const message = `the value is not ${problem}${framed}, so the key at ${JSON.stringify(pointer)} can't be read`;
    return new KeyError(message, 'UNUSABLE_KEY', { cause });
  };
  let text: string | undefined;
  let document: unknown;
  try {
    text = jsonText(value);
    document = JSON.parse(text);
  } catch (cause) {
    throw unreadable(text === undefined ? 'UTF-8' : 'JSON', cause);
  }
  const key = resolveJsonPointer(document, tokens);
  return typeof key === 'number' ? exactInteger(key, text, tokens) : key;
}

/** A number's source text, where the platform provides it (Node 22 and later). */
class WrittenNumber {
  readonly text: string | undefined;
  constructor(text: string | undefined) {
    this.text = text;
  }
}

/** JSON.parse rounds fractions, and integers above 2^53: different keys would be one. So a number counts as it is written. */
function exactInteger(value: number, text: string, tokens: readonly string[]): number | string {
  const reviver = (_: string, each: unknown, context?: { readonly source?: string }): unknown =>
    typeof each === 'number' ? new WrittenNumber(context?.source) : each;
  const written = resolveJsonPointer(JSON.parse(text, reviver), tokens);
  const source = written instanceof WrittenNumber ? written.text : undefined;
  if (source === undefined) return value;
  if (/^-?\d+$/.test(source)) return Number.isSafeInteger(value) ? value : source;
  throw new KeyError(
    `the key is the number ${source}, read as ${value}; send it as text or as an integer`,
    'UNUSABLE_KEY',
  );
}

function keyBytes(value: unknown): Buffer {
  if (value instanceof Uint8Array) return bytesOf(value);
  if (typeof value === 'bigint') return Buffer.from(String(value));
  if (typeof value === 'string') {
    // A lone surrogate would be encoded as U+FFFD, and two different keys would be one.
    if (!value.isWellFormed())
      throw new KeyError('the key is text with a lone surrogate; use bytes instead', 'UNUSABLE_KEY');
    return Buffer.from(value);
  }
  if (typeof value === 'number') {
    // JSON.parse rounds integers past 2^53, so two different keys would be one.
    if (!Number.isSafeInteger(value)) {
      throw new KeyError(`the key is the number ${value}, which is not exact; send it as text`, 'UNUSABLE_KEY');
    }
    return Buffer.from(String(value));
  }
  // The `Long` of protobufjs.
  const { low, high, unsigned } = Object(value);
  if (Number.isInteger(low) && Number.isInteger(high) && typeof unsigned === 'boolean')
    return keyBytes((BigInt(unsigned ? high >>> 0 : high) << 32n) | BigInt(low >>> 0));
  throw new KeyError(
    `the key is ${value === null ? 'null' : `a ${typeof value}`}; it must be text, bytes or an integer`,
    'UNUSABLE_KEY',
  );
}

/**
 * A key that is long, or has a reserved prefix, is hashed, so that no two keys share a stored form.
 */
function storedKey(key: Buffer): Buffer {
  const plain = key.length <= maxPlainKeyBytes && !startsWith(key, hashedPrefix) && !startsWith(key, positionPrefix);
  return plain ? key : hashedKey(key);
}

/**
 * The key of a message without one: its log position. Includes the topic ID, since a recreated
 * topic reuses offsets.
 */
export function positionKey({ topic, partition, offset }: MessageSource, topicId?: string): Buffer {
  if (topic === null || partition === null || offset === null) {
    throw new KeyError('the message has no key, and no topic, partition and offset to use instead', 'MISSING_KEY');
  }
  const log = topicId === undefined ? topic : `${topic}:${topicId}`;
  const key = Buffer.concat([positionPrefix, Buffer.from(`${partition}:${offset}:${log}`)]);
  return key.length <= maxPlainKeyBytes ? key : hashedKey(key);
}

function hashedKey(key: Buffer): Buffer {
  return Buffer.concat([hashedPrefix, Buffer.from(hash('sha256', key, 'hex'))]);
}

function startsWith(key: Buffer, prefix: Buffer): boolean {
  // Hardly any key gets past the first byte: 5 ns for both prefixes, where two views took 105.
  return key[0] === prefix[0] && key.subarray(0, prefix.length).equals(prefix);
}

function bytesOf(value: Uint8Array): Buffer {
  return Buffer.isBuffer(value) ? value : Buffer.from(value.buffer, value.byteOffset, value.byteLength);
}
