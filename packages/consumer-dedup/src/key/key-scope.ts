import { KeyError } from '../model/errors.ts';
import { type ConsumedMessage, headerValues, type OriginalTopic } from '../model/message.ts';
import { fail } from '../model/option-values.ts';
import { topicBefore } from './earlier-positions.ts';
import { createKeyReader, type KeySource } from './key.ts';

// Scope is a key prefix (D1). Extra columns would widen the index, and a namespace per topic would split batches.

export interface KeyScopeOptions {
  readonly scope: 'topic' | 'namespace';
  readonly tenant: KeySource | undefined;
  /** Whether some topic's definition has a `tenant`. */
  readonly hasTopicTenants?: boolean | undefined;
  readonly originalTopics: Readonly<Record<string, OriginalTopic>>;
}

/**
 * Prefixes a key with its scope (rule D1). `original` is the caller's rule for the topic, in
 * addition to the options. Throws {@link KeyError} if the message's scope cannot be determined.
 */
export type KeyScope = (
  key: Buffer,
  message: ConsumedMessage,
  topic: string | null,
  original?: OriginalTopic | undefined,
) => Buffer;

/**
 * A stored key is `topic/tenant/key`, with absent parts left empty. Topics and tenants contain no
 * slash, so no two scopes share a key. Without any scope it is the key alone.
 */
export function createKeyScope({ scope, tenant, originalTopics }: KeyScopeOptions): KeyScope {
  const topicOf = scope === 'topic' ? originalTopicReader(originalTopics) : () => '';
  if (tenant === undefined) {
    if (scope === 'namespace') return (key) => key;
    // Messages come in runs of one topic.
    let last = { topic: '', prefix: Buffer.from('//') };
    return (key, message, topic, given) => {
      const original = topicOf(message, topic, given);
      if (original !== last.topic) last = { topic: original, prefix: Buffer.from(`${withoutSlash(original)}//`) };
      return joined(last.prefix, key);
    };
  }
  const readTenant = tenantReader(tenant);
  return (key, message, topic, given) => {
    const prefix = `${withoutSlash(topicOf(message, topic, given))}/${withoutSlash(readTenant(message))}/`;
    return joined(Buffer.from(prefix), key);
  };
}

/**
 * Headers are trusted only in the topics that the caller names: otherwise a producer of one topic
 * could claim the keys of another.
 */
export function originalTopicReader(
  originals: Readonly<Record<string, OriginalTopic>>,
): (message: ConsumedMessage, topic: string | null, given: OriginalTopic | undefined) => string {
  const byTopic = new Map(Object.entries(originals));
  return (message, topic, given) => {
    // The topic that it came from may itself be listed in `originalTopics`.
    const from = given === undefined ? topic : named(given, message, topic);
    const original = from === null ? undefined : byTopic.get(from);
    if (original === undefined) return from ?? '';
    // A message that comes back from a second dead-letter topic has lost the header that the first one needs.
    const isUnnamed = typeof original !== 'string' && headerValues(message.headers, original.header)[0] === undefined;
    let first = (isUnnamed ? topicBefore(message, from!) : undefined) ?? named(original, message, from);
    // One that was dead-lettered again names the dead-letter topic before, and not its first topic.
    for (let hops = byTopic.size; hops > 0 && byTopic.has(first); hops--) {
      const before = topicBefore(message, first);
      if (before === undefined) break;
      const rule = byTopic.get(first);
      first = typeof rule === 'string' ? rule : before;
    }
    return first;
  };
}

/** `@sendonce/consumer` writes these after the sender's own headers, which may have the same names. */
const appendedHeaders = ['delayed-topic', 'parked-topic'];

function named(original: OriginalTopic, message: ConsumedMessage, topic: string | null): string {
  if (typeof original === 'string') return original;
  const values = headerValues(message.headers, original.header);
  const [name, ...others] = appendedHeaders.includes(original.header) ? values.slice(-1) : values;
  if (name === undefined || name === null || name.length === 0 || others.length > 0) {
    throw new KeyError(
      `the message is in ${topic}, but its header ${JSON.stringify(original.header)} does not name exactly one original topic`,
      'UNUSABLE_KEY',
    );
  }
  return typeof name === 'string' ? name : Buffer.from(name).toString('utf8');
}

function tenantReader(source: KeySource): (message: ConsumedMessage) => string {
  const read = createKeyReader(source, 'tenant');
  const tenantOf = (message: ConsumedMessage): Buffer | null => {
    try {
      return read(message);
    } catch (cause) {
      if (!(cause instanceof KeyError)) throw cause;
      throw new KeyError(`cannot read the tenant: ${cause.message}`, 'UNUSABLE_KEY', { cause });
    }
  };
  return (message) => {
    const tenant = tenantOf(message);
    // One character per byte, so that different bytes stay different.
    if (tenant !== null) return tenant.toString('latin1');
    throw new KeyError('the message has no tenant at the location given by the `tenant` option', 'MISSING_KEY');
  };
}

/** Throws {@link DedupConfigError} for topics that can't be resolved in one step. */
export function checkOriginalTopics(originals: Readonly<Record<string, OriginalTopic>>): void {
  if (typeof originals !== 'object' || originals === null)
    fail('originalTopics', "must be an object, such as { 'payments.retry': 'payments' }");
  for (const [topic, original] of Object.entries(originals)) {
    const name = typeof original === 'string' ? original : original?.header;
    if (typeof name !== 'string' || name === '') {
      fail('originalTopics', `${topic} needs a topic name, or { header: 'name' }`);
    }
    if (typeof original === 'string' && Object.hasOwn(originals, original)) {
      fail(
        'originalTopics',
        `${topic} maps to ${original}, which is itself listed in originalTopics; name the topic that the messages were first written to`,
      );
    }
  }
}

/** Valid Kafka topic names pass through unchanged. */
function withoutSlash(name: string): string {
  return /^[\w.-]*$/.test(name) ? name : encodeURIComponent(name);
}

function joined(prefix: Buffer, key: Buffer): Buffer {
  const whole = Buffer.allocUnsafe(prefix.length + key.length);
  whole.set(prefix);
  whole.set(key, prefix.length);
  return whole;
}
