import { KeyError } from '../model/errors.ts';
import { type ConsumedMessage, headerValues, type OriginalTopic } from '../model/message.ts';
import { fail } from '../model/option-values.ts';
import { topicBefore } from './earlier-positions.ts';
import { createKeyReader, type KeySource } from './key.ts';

// Key scoping (rule D1). Two topics or tenants may use the same idempotency key for unrelated events, and one event would then be skipped as a
// duplicate of the other. So the stored key is `topic/tenant/key`. The scope is a prefix of the key because extra columns would widen the
// index, and a namespace per topic would split batches.
//
// The topic in the prefix is the message's original topic, so that a message keeps its key when it moves to a retry or dead-letter topic.
// There, the original topic comes from the caller, from the `originalTopics` option, or from a header that one of those two names.

export interface KeyScopeOptions {
  readonly scope: 'topic' | 'namespace';
  readonly tenant: KeySource | undefined;
  /** Whether some topic's definition has a `tenant`. */
  readonly hasTopicTenants?: boolean | undefined;
  readonly originalTopics: Readonly<Record<string, OriginalTopic>>;
}

// See rule D1 (idempotency keys are required and scoped).
/**
 * Prefixes a key with its scope. If `topic` is a retry or dead-letter topic, the caller may pass `original` to say where its
 * messages came from; the `originalTopics` option applies as well. Throws {@link KeyError} if the message's scope cannot be determined.
 */
export type KeyScope = (
  key: Buffer,
  message: ConsumedMessage,
  topic: string | null,
  original?: OriginalTopic | undefined,
) => Buffer;

/**
 * Builds the function that turns an idempotency key into `topic/tenant/key`, with an unused part left empty. Slashes in topics and tenants are
 * escaped, so different scopes never share a stored key. With `scope: 'namespace'` and no tenant, the key gets no prefix.
 */
export function createKeyScope({ scope, tenant, originalTopics }: KeyScopeOptions): KeyScope {
  const topicOf = scope === 'topic' ? originalTopicReader(originalTopics) : () => '';
  if (tenant === undefined) {
    if (scope === 'namespace') return (key) => key;
    // Consecutive messages usually have the same topic, so the last prefix is cached.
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
 * Builds the function that finds a message's original topic. It reads headers only in topics that the application has declared to hold
 * other topics' messages. Otherwise a producer could forge the header in any topic, and claim the keys of another.
 */
export function originalTopicReader(
  originals: Readonly<Record<string, OriginalTopic>>,
): (message: ConsumedMessage, topic: string | null, given: OriginalTopic | undefined) => string {
  const byTopic = new Map(Object.entries(originals));
  return (message, topic, given) => {
    // `given` is the original topic according to the caller. That topic may itself be a dead-letter topic, so it is looked up in
    // `originalTopics` too.
    const from = given === undefined ? topic : named(given, message, topic);
    const original = from === null ? undefined : byTopic.get(from);
    if (original === undefined) return from ?? '';
    // `from` is a retry or dead-letter topic. A message that was replayed into it from another dead-letter topic has lost the header that
    // names its original topic. In that case, read the original topic from the `sendonce-positions` header.
    const isUnnamed = typeof original !== 'string' && headerValues(message.headers, original.header)[0] === undefined;
    let first = (isUnnamed ? topicBefore(message, from!) : undefined) ?? named(original, message, from);
    // If a message was dead-lettered more than once, its header names the previous dead-letter topic. Follow its earlier positions back to
    // the first topic.
    for (let hops = byTopic.size; hops > 0 && byTopic.has(first); hops--) {
      const before = topicBefore(message, first);
      if (before === undefined) break;
      const rule = byTopic.get(first);
      first = typeof rule === 'string' ? rule : before;
    }
    return first;
  };
}

/**
 * The headers in which `@sendonce/consumer` names a message's previous topic when it moves the message to a retry or dead-letter topic. It
 * appends them after the original producer's headers, which may have the same names, so only the last value counts.
 */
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
    // Latin-1 maps each byte to one character, so that tenants with different bytes stay different.
    if (tenant !== null) return tenant.toString('latin1');
    throw new KeyError('the message has no tenant at the location given by the `tenant` option', 'MISSING_KEY');
  };
}

/**
 * Validates the `originalTopics` option. Throws {@link DedupConfigError} if an entry is malformed, or maps a topic to another listed topic.
 */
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

/** Percent-encodes a topic or tenant, so that it contains no slash. A valid Kafka topic name is returned unchanged. */
function withoutSlash(name: string): string {
  return /^[\w.-]*$/.test(name) ? name : encodeURIComponent(name);
}

function joined(prefix: Buffer, key: Buffer): Buffer {
  const whole = Buffer.allocUnsafe(prefix.length + key.length);
  whole.set(prefix);
  whole.set(key, prefix.length);
  return whole;
}
