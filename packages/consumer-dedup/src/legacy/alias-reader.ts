import { isSamePayload, type Payload } from '../key/fingerprint.ts';
import type { KeyScopeOptions } from '../key/key-scope.ts';
import { rulesOf } from '../key/topic-rules.ts';
import type { MessageSource } from '../model/message.ts';
import type { StoredRecord } from '../model/store.ts';
import { type Alias, nameOf, noAliases } from './alias.ts';

/** A message with its key read. */
export interface Keyed extends Payload {
  /** As it is stored, with its scope. */
  readonly key: Buffer;
  /** As in the message, for reports. Format 1 stored this, without a scope. */
  readonly businessKey: Buffer;
  /** The business key that earlier releases read from the message, where that is another one. */
  readonly formerKey: FormerKey | null;
  readonly source: MessageSource;
}

export interface FormerKey {
  readonly key: Buffer;
  /** A blank key was shared by unrelated messages. */
  readonly isBlank: boolean;
  /** The position of a message that now falls back to the default header. */
  readonly isFallback?: boolean;
}

/** The scoped key from which the keys of a message's calls and events derive. Others have stored those, so a fallback does not change it. */
export function derivationKeyOf(keyed: Keyed): Buffer {
  return keyed.formerKey?.isFallback ? scopedFormerKey(keyed) : keyed.key;
}

function scopedFormerKey({ key, businessKey, formerKey }: Keyed): Buffer {
  return Buffer.concat([key.subarray(0, key.length - businessKey.length), formerKey!.key]);
}

/** Matches the start of a stored key with a scope, in JavaScript and in PostgreSQL. `null` where keys have no scope. */
export function scopedKeyPattern({ scope, tenant, hasTopicTenants }: KeyScopeOptions): string | null {
  if (tenant !== undefined || (hasTopicTenants && scope === 'topic')) return '^[A-Za-z0-9_.%-]*/[^/]*/';
  return scope === 'topic' ? '^[A-Za-z0-9_.%-]*//' : null;
}

/** The names that earlier releases give a message's key. Those of format 1 only `withFormat1`, since every key has one. */
export function createAliasReader(options: KeyScopeOptions): (keyed: Keyed, withFormat1: boolean) => readonly Alias[] {
  const pattern = scopedKeyPattern(options);
  const scoped = pattern === null ? null : new RegExp(pattern);
  const format1 = (keyed: Keyed, key: Buffer): Alias => {
    // Written, such a key would take the place of another topic's or tenant's.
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
    // A moved message keeps the key of its first position.
    const isSame = formerKey.isFallback ? isSamePayload : isSameRecord;
    const former = [scopedFormerKey(keyed), ...(hasFormat1 ? [formerKey.key] : [])].map((name) => ({
      key: name,
      isWritten: !formerKey.isBlank,
      matches: (record: StoredRecord) => isSame(keyed, record),
    }));
    return hasFormat1 ? [format1(keyed, businessKey), ...former] : former;
  };
}

/** The same Kafka record, read again. */
function isSameRecord(keyed: Keyed, record: StoredRecord): boolean {
  const { topic, partition, offset } = record.source;
  const { source } = keyed;
  const samePosition = offset !== null && offset === source.offset && partition === source.partition;
  return samePosition && topic === source.topic && isSamePayload(keyed, record);
}

/** Format 1 recorded the topic that a message was read from, if it was given one, and no tenant. */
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
  // A key that looks scoped may be the format 2 name of another one.
  if (original === topic) return !looksScoped || isSamePayload(keyed, record);
  const isTopicUnknown = topic === '' || readFrom === '' || typeof original === 'object';
  return (isTopicUnknown || readFrom === keyed.source.topic) && isSamePayload(keyed, record);
}
