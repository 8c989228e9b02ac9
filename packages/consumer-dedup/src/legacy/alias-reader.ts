import { isSamePayload, type Payload } from '../key/fingerprint.ts';
import type { KeyScopeOptions } from '../key/key-scope.ts';
import { rulesOf } from '../key/topic-rules.ts';
import type { MessageSource } from '../model/message.ts';
import type { StoredRecord } from '../model/store.ts';
import { type Alias, nameOf, noAliases } from './alias.ts';

// Derives a message's aliases (see alias.ts), and decides whether a record under an alias belongs to that message.
//
// A format 1 key has no scope, so its record may be of another topic's or tenant's event. It counts for the topic that its message was read
// from. If either side has no topic, the payload must match. With a `tenant`, only the same topic, partition and offset count.

/** A message together with the keys that were read from it. */
export interface Keyed extends Payload {
  /** The key as it is stored: the business key with its `topic/tenant/` prefix. */
  readonly key: Buffer;
  /** The key without its scope, as outcomes and hooks report it. Format 1 stored the key in this form. */
  readonly businessKey: Buffer;
  /** The business key that earlier releases read from this message, or `null` if they read the same one as this release. */
  readonly formerKey: FormerKey | null;
  readonly source: MessageSource;
}

export interface FormerKey {
  readonly key: Buffer;
  /** True if the former key is blank. Unrelated messages shared such a key, so it is read as an alias but never written. */
  readonly isBlank: boolean;
  /**
   * True if the `key` option finds nothing in the message, and this release falls back to the `idempotency-key` header. The former key is
   * then the message's log position.
   */
  readonly isFallback?: boolean;
}

/**
 * Returns the scoped key from which the keys of a handler's external calls and published events are derived. Other systems have stored
 * those derived keys, so they must not change: a message that falls back to the `idempotency-key` header still derives them from its
 * position.
 */
export function derivationKeyOf(keyed: Keyed): Buffer {
  return keyed.formerKey?.isFallback ? scopedFormerKey(keyed) : keyed.key;
}

function scopedFormerKey({ key, businessKey, formerKey }: Keyed): Buffer {
  return Buffer.concat([key.subarray(0, key.length - businessKey.length), formerKey!.key]);
}

/**
 * Returns a regular expression, valid in JavaScript and in Postgres, that matches the `topic/tenant/` prefix of a stored key. Returns
 * `null` if keys get no prefix with these options.
 */
export function scopedKeyPattern({ scope, tenant, hasTopicTenants }: KeyScopeOptions): string | null {
  if (tenant !== undefined || (hasTopicTenants && scope === 'topic')) return '^[A-Za-z0-9_.%-]*/[^/]*/';
  return scope === 'topic' ? '^[A-Za-z0-9_.%-]*//' : null;
}

/**
 * Builds the function that lists a message's aliases. Every key has a format 1 alias, which doubles the store's work, so those are listed
 * only if `withFormat1` is true.
 */
export function createAliasReader(options: KeyScopeOptions): (keyed: Keyed, withFormat1: boolean) => readonly Alias[] {
  const pattern = scopedKeyPattern(options);
  const scoped = pattern === null ? null : new RegExp(pattern);
  const format1 = (keyed: Keyed, key: Buffer): Alias => {
    // A business key such as `refunds//x` looks like a scoped key. Writing it as an alias could occupy a real key of another topic or
    // tenant.
    const looksScoped = scoped!.test(nameOf(key));
    return {
      key,
      isWritten: !looksScoped,
      matches: (record) => isSameRecord(keyed, record) || isSameEvent(keyed, record, looksScoped, options),
    };
  };
  return (keyed, withFormat1) => {
    const { businessKey, formerKey } = keyed;
    const hasFormat1 = withFormat1 && scoped !== null;
    if (formerKey === null) return hasFormat1 ? [format1(keyed, businessKey)] : noAliases;
    // A fallback's former key is the message's first position, which it keeps when it moves to another topic. The stored record may then
    // have another position than the message, so only the payloads are compared.
    const isSame = formerKey.isFallback ? isSamePayload : isSameRecord;
    const former = [scopedFormerKey(keyed), ...(hasFormat1 ? [formerKey.key] : [])].map((name) => ({
      key: name,
      isWritten: !formerKey.isBlank,
      matches: (record: StoredRecord) => isSame(keyed, record),
    }));
    return hasFormat1 ? [format1(keyed, businessKey), ...former] : former;
  };
}

/** Whether the stored record is of this very Kafka record: it has the same topic, partition, offset and payload. */
function isSameRecord(keyed: Keyed, record: StoredRecord): boolean {
  const { topic, partition, offset } = record.source;
  const { source } = keyed;
  const samePosition = offset !== null && offset === source.offset && partition === source.partition;
  return samePosition && topic === source.topic && isSamePayload(keyed, record);
}

/**
 * Whether a format 1 record is of the same event as the message, judging by its topic. Format 1 recorded the topic that a message was read
 * from, if the caller passed one. It recorded no tenant, so this is always false for a message with a tenant.
 */
function isSameEvent(
  keyed: Keyed,
  record: StoredRecord,
  looksScoped: boolean,
  { tenant, originalTopics }: KeyScopeOptions,
): boolean {
  if ((rulesOf(keyed.message).tenant ?? tenant) !== undefined) return false;
  const topic = keyed.key.toString('latin1', 0, keyed.key.indexOf('/'));
  const readFrom = record.source.topic ?? '';
  const original = Object.hasOwn(originalTopics, readFrom) ? originalTopics[readFrom] : readFrom;
  // If the business key looks scoped, the record may be that of another key in the current format, so the payload must match too.
  if (original === topic) return !looksScoped || isSamePayload(keyed, record);
  const isTopicUnknown = topic === '' || readFrom === '' || typeof original === 'object';
  return (isTopicUnknown || readFrom === keyed.source.topic) && isSamePayload(keyed, record);
}
