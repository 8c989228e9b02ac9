import { surroundings } from '@sendonce/foundation';
import { warn } from '../model/logger.ts';
import type { MessageSource } from '../model/message.ts';
import type { Settings } from '../options.ts';

/**
 * Decides what happens to a message whose idempotency key was already processed under another Kafka record key. It is a conflict, unless the
 * application has defined what counts as the same event, by setting `fingerprint` or `scope`. It is then skipped with a warning.
 */
export class SharedKeys {
  readonly areConflicts: boolean;
  /** Whether a conflict's error may quote the idempotency key. */
  readonly showsKeys: boolean = surroundings.showsValues();
  readonly #advice: string;
  readonly #settings: Settings;
  readonly #reportedTopics = new Set<string | null>();

  constructor(settings: Settings) {
    const { key, fingerprint, scope } = settings;
    const parts = [key, 'record-key'].flat().map(asCode).join(', ');
    this.#advice = `If these are separate events, as when a stream processor copies headers to each output, set dedup.key to [${parts}]. If each customer chooses its own idempotency keys, set dedup.tenant`;
    this.areConflicts = fingerprint === 'value' && scope.scope === 'topic';
    this.#settings = settings;
  }

  remedyFor(isSamePayload: boolean): string {
    if (!isSamePayload) return this.#advice;
    return `${this.#advice}. If the sender repeats events under random record keys, set dedup: { fingerprint: false }`;
  }

  reportSkipped(source: MessageSource): void {
    if (this.#reportedTopics.has(source.topic)) return;
    this.#reportedTopics.add(source.topic);
    const what = `messages of topic "${source.topic}" are skipped as duplicates of messages with other record keys`;
    warn(this.#settings, 'SENDONCE_KEY_SHARED', `${this.#settings.namespace}: ${what}. ${this.#advice}`, source);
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
