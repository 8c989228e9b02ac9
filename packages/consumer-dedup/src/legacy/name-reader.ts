import { isSamePayload, type Payload } from '../key/fingerprint.ts';
import type { KeyScopeOptions } from '../key/key-scope.ts';
import { rulesOf } from '../key/topic-rules.ts';
import type { MessageSource } from '../model/message.ts';
import type { StoredRecord } from '../model/store.ts';
import { type LegacyName, nameOf, noLegacyNames } from './legacy-name.ts';

// Derives a message's legacy names (see legacy-name.ts), and decides whether a record under a legacy name belongs to that message.
//
// A key in format 1 has no `topic/tenant/` prefix, so its record may be of another topic's or tenant's event. The record therefore applies
// only to the topic that its own message was read from. If the record or the new message has no topic, their payloads must match instead.
// With a `tenant`, the record must have the message's topic, partition and offset.

/** A message together with the keys that were read from it. */
export interface Keyed extends Payload {
  /** The key as it is stored: the idempotency key with its `topic/tenant/` prefix. */
  readonly key: Buffer;
  /** The key without its scope, as outcomes and hooks report it. Format 1 stored the key in this form. */
  readonly businessKey: Buffer;
  /** The idempotency key that earlier releases read from this message, or `null` if they read the same one as this release. */
  readonly formerKey: FormerKey | null;
  readonly source: MessageSource;
}

export interface FormerKey {
  readonly key: Buffer;
  /**
   * True if the `key` option finds nothing in the message, and this release falls back to the `idempotency-key` header. Earlier releases
   * used the message's log position instead, so that position is the former key.
   */
  readonly isFallback?: boolean;
}

/** Returns a message's former key with its `topic/tenant/` prefix. */
export function scopedFormerKey({ key, businessKey, formerKey }: Keyed): Buffer {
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
 * Builds the function that lists a message's legacy names. Every key has a format 1 legacy name, which doubles the store's work, so those are listed
 * only if `withFormat1` is true.
 */
export function createNameReader(
  options: KeyScopeOptions,
): (keyed: Keyed, withFormat1: boolean) => readonly LegacyName[] {
  const pattern = scopedKeyPattern(options);
  const scoped = pattern === null ? null : new RegExp(pattern);
  const format1 = (keyed: Keyed, key: Buffer): LegacyName => {
    const looksScoped = scoped!.test(nameOf(key));
    return {
      key,
      matches: (record) => isSameRecord(keyed, record) || isSameEvent(keyed, record, looksScoped, options),
    };
  };
  return (keyed, withFormat1) => {
    const { businessKey, formerKey } = keyed;
    const hasFormat1 = withFormat1 && scoped !== null;
    if (formerKey === null) return hasFormat1 ? [format1(keyed, businessKey)] : noLegacyNames;
    // With `isFallback`, the former key is the message's original log position, which stays the same when the message moves to a retry or
    // dead-letter topic. The record may then have been stored while the message was at another position, so only the payloads are compared.
    const isSame = formerKey.isFallback ? isSamePayload : isSameRecord;
    const former = [scopedFormerKey(keyed), ...(hasFormat1 ? [formerKey.key] : [])].map((name) => ({
      key: name,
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
 * Whether a record in format 1 (a key without the `topic/tenant/` prefix) is of the same event as the message, judging by the topic that
 * the record names. That is the topic from which the record's message was read, if the caller passed one. The record names no tenant, so
 * the result is always false for a message with a tenant.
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
  // If the idempotency key itself looks like `topic/tenant/key`, the record may belong to another event's key in the current format. The topic
  // alone then proves nothing, so the payload must match too.
  if (original === topic) return !looksScoped || isSamePayload(keyed, record);
  const isTopicUnknown = topic === '' || readFrom === '' || typeof original === 'object';
  return (isTopicUnknown || readFrom === keyed.source.topic) && isSamePayload(keyed, record);
}
