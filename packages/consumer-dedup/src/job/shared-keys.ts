import { warn } from '../model/logger.ts';
import type { MessageSource } from '../model/message.ts';
import type { Settings } from '../options.ts';

/** What happens to a message whose key was processed under another record key. It may be a resend or a separate event. */
export class SharedKeys {
  readonly advice: string;
  readonly areConflicts: boolean;
  readonly #settings: Settings;
  readonly #reportedTopics = new Set<string | null>();

  constructor(settings: Settings) {
    const { key, client, fingerprint, scope } = settings;
    const parts = [key, 'record-key'].flat().map(asCode).join(', ');
    this.advice = `If these are separate events, as when a stream processor copies headers to each output, set dedup.key to [${parts}]`;
    // With a fingerprint of its own, or one scope for all topics, the application has said what counts as the same event.
    this.areConflicts = client?.refusesSharedKeys === true && fingerprint === 'value' && scope.scope === 'topic';
    this.#settings = settings;
  }

  reportSkipped(source: MessageSource): void {
    if (this.#reportedTopics.has(source.topic)) return;
    this.#reportedTopics.add(source.topic);
    const what = `messages of topic "${source.topic}" are skipped as duplicates of messages with other record keys`;
    warn(this.#settings, 'SENDONCE_KEY_SHARED', `${this.#settings.namespace}: ${what}. ${this.advice}`, source);
  }
}

function asCode(source: unknown): string {
  if (typeof source === 'function') return 'yourFunction';
  const { header, jsonPointer } = Object(source);
  return header
    ? `{ header: '${header}' }`
    : jsonPointer === undefined
      ? `'${source}'`
      : `{ jsonPointer: '${jsonPointer}' }`;
}
