import { createFingerprintReader, type FingerprintReader } from '../key/fingerprint.ts';
import { createKeyReader, idempotencyKeyHeader, type KeyReader } from '../key/key.ts';
import { createKeyScope, type KeyScope } from '../key/key-scope.ts';
import { noRules, type TopicRules } from '../key/topic-rules.ts';
import type { Settings } from '../options.ts';
import { SharedKeys } from './shared-keys.ts';

/** The functions that read one topic's messages. They follow the deduplicator's options, except where the topic's rules override those. */
export interface TopicReaders {
  readonly key: KeyReader;
  readonly scope: KeyScope;
  readonly fingerprint: FingerprintReader;
  /** Whether the key comes from somewhere other than the default `idempotency-key` header. */
  readonly hasOwnKey: boolean;
  readonly sharedKeys: SharedKeys;
  /** Replaces `sharedKeys` for a message in which `key` finds nothing, and whose key therefore comes from the default header. */
  readonly sharedDefaultKeys: SharedKeys;
  readonly comparesValues: boolean;
  /**
   * Whether the key, tenant or fingerprint is read by a function of the application. Such a function expects to see each message once, when
   * that message is processed. So the next message is then not read in advance.
   */
  readonly callsApplication: boolean;
  /** Whether the key or the note may depend on `decodedValue`, which is used when the raw value is not JSON. */
  readonly readsDecoded: boolean;
}

/**
 * Returns a function that gives the cached readers for a topic's rules. Invalid rules throw {@link DedupConfigError}: at once if they are
 * in `settings`, otherwise from the returned function.
 */
export function topicReaders(settings: Settings): (rules: TopicRules) => TopicReaders {
  const known = new WeakMap(
    [noRules, ...(settings.client?.topics ?? [])].map((rules) => [rules, readersFor(rules, settings)]),
  );
  return (rules) => known.get(rules) ?? known.set(rules, readersFor(rules, settings)).get(rules)!;
}

function readersFor(rules: TopicRules, settings: Settings): TopicReaders {
  const { key = settings.key, tenant = settings.scope.tenant, fingerprint = settings.fingerprint } = rules;
  const sources = [key, tenant, fingerprint].flat();
  return {
    key: createKeyReader(key),
    scope: createKeyScope({ ...settings.scope, tenant }),
    fingerprint: createFingerprintReader(fingerprint),
    hasOwnKey: Object(key).header !== idempotencyKeyHeader,
    sharedKeys: new SharedKeys({ ...settings, key, fingerprint }),
    sharedDefaultKeys: new SharedKeys({ ...settings, key: { header: idempotencyKeyHeader }, fingerprint }),
    comparesValues: fingerprint === 'value',
    callsApplication: sources.some((source) => typeof source === 'function'),
    readsDecoded: fingerprint === 'value' || sources.some((source) => 'jsonPointer' in Object(source)),
  };
}
