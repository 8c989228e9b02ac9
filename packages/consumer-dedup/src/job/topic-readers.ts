import { createFingerprintReader, type FingerprintReader } from '../key/fingerprint.ts';
import { createKeyReader, idempotencyKeyHeader, type KeyReader } from '../key/key.ts';
import { createKeyScope, type KeyScope } from '../key/key-scope.ts';
import { noRules, type TopicRules } from '../key/topic-rules.ts';
import type { Settings } from '../options.ts';
import { SharedKeys } from './shared-keys.ts';

/** The deduplicator's options, overridden by one topic's. */
export interface TopicReaders {
  readonly key: KeyReader;
  readonly scope: KeyScope;
  readonly fingerprint: FingerprintReader;
  /** Whether the key is something else than the default header. */
  readonly hasOwnKey: boolean;
  readonly sharedKeys: SharedKeys;
  /** For a message in which `key` finds nothing, so that the default header counts. */
  readonly sharedDefaultKeys: SharedKeys;
  readonly comparesValues: boolean;
  /** Whether reading calls functions of the application, which expect each message once, when it is due. */
  readonly callsApplication: boolean;
  /** Whether the key or the note of a value that is not JSON comes from its decoded form. */
  readonly readsDecoded: boolean;
}

/** This and the function that it returns throw {@link DedupConfigError}. */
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
