import type { ConsumedMessage } from '../model/message.ts';
import type { FingerprintSource } from './fingerprint.ts';
import type { KeySource } from './key.ts';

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

export const noRules: TopicRules = {};

export function rulesOf(message: ConsumedMessage): TopicRules {
  return (message as { readonly topicRules?: TopicRules }).topicRules ?? noRules;
}
