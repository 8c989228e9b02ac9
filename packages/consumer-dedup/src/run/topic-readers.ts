import { createFingerprintReader, type FingerprintReader, type FingerprintSource } from '../key/fingerprint.ts';
import { createKeyReader, idempotencyKeyHeader, type KeyReader, type KeySource } from '../key/key.ts';
import { createKeyScope, type KeyScope } from '../key/key-scope.ts';
import type { ConsumedMessage } from '../model/message.ts';
import type { Settings } from '../options.ts';
import { SharedKeys } from './shared-keys.ts';

/** What a topic's definition says. `@sendonce/consumer` sets it as `topicRules` on each message that the definition has decoded. */
export interface TopicRules {
  readonly key?: KeySource | undefined;
  readonly tenant?: KeySource | undefined;
  readonly fingerprint?: FingerprintSource | undefined;
  readonly typeHeader?: string | undefined;
  readonly tombstones?: 'skip' | 'handle' | undefined;
  /** What the codec returned, so that a change of the event's schema changes no key or fingerprint. */
  readonly payloadOf?: ((decodedValue: unknown) => unknown) | undefined;
}

const noRules: TopicRules = {};

export function rulesOf(message: ConsumedMessage): TopicRules {
  return (message as { readonly topicRules?: TopicRules }).topicRules ?? noRules;
}

/** The deduplicator's options, overridden by one topic's. */
export interface TopicReaders {
  readonly key: KeyReader;
  readonly scope: KeyScope;
  readonly fingerprint: FingerprintReader;
  /** Whether the key is something else than the default header. */
  readonly hasOwnKey: boolean;
  readonly sharedKeys: SharedKeys;
  readonly comparesValues: boolean;
  /** Whether reading calls functions of the application, which expect each message once, when it is due. */
  readonly callsApplication: boolean;
  /** Whether the key or the note of a value that is not JSON comes from its decoded form. */
  readonly readsDecoded: boolean;
}

/** This and the function that it returns throw {@link DedupConfigError}. */
export function topicReaders(settings: Settings): (rules: TopicRules) => TopicReaders {
  const known = new WeakMap([[noRules, readersFor(noRules, settings)]]);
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
    comparesValues: fingerprint === 'value',
    callsApplication: sources.some((source) => typeof source === 'function'),
    readsDecoded: fingerprint === 'value' || sources.some((source) => 'jsonPointer' in Object(source)),
  };
}
