import type { ConsumedMessage } from '../model/message.ts';
import type { FingerprintSource } from './fingerprint.ts';
import type { KeySource } from './key.ts';

/**
 * The deduplication settings from a topic's definition, which override the deduplicator's options. `@sendonce/consumer` attaches them as
 * `topicRules` to each message that the definition has decoded.
 */
export interface TopicRules {
  readonly key?: KeySource | undefined;
  readonly tenant?: KeySource | undefined;
  readonly fingerprint?: FingerprintSource | undefined;
  readonly typeHeader?: string | undefined;
  readonly tombstones?: 'skip' | 'handle' | undefined;
  /**
   * Maps a decoded event back to what the codec returned, before the event's schema was applied. Keys and fingerprints are read from that,
   * so that a change of the schema does not change them.
   */
  readonly payloadOf?: ((decodedValue: unknown) => unknown) | undefined;
}

export const noRules: TopicRules = {};

export function rulesOf(message: ConsumedMessage): TopicRules {
  return (message as { readonly topicRules?: TopicRules }).topicRules ?? noRules;
}
