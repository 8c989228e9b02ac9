import { warn } from '../model/logger.ts';
import type { MessageSource } from '../model/message.ts';
import type { Settings } from '../options.ts';

/**
 * Decides what happens to a message whose idempotency key was already processed under another Kafka record key. The message may be a resend or
 * a separate event, so it is either a conflict, or skipped as a duplicate with a warning.
 */
export class SharedKeys {
  readonly advice: string;
  readonly areConflicts: boolean;
  readonly #settings: Settings;
  readonly #reportedTopics = new Set<string | null>();

  constructor(settings: Settings) {
    const { key, client, fingerprint, scope } = settings;
    const parts = [key, 'record-key'].flat().map(asCode).join(', ');
    this.advice = `If these are separate events, as when a stream processor copies headers to each output, set dedup.key to [${parts}]`;
    // An application that sets `fingerprint` or `scope` has defined what counts as the same event, so a differing record key is no
    // conflict.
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
