import type { KeySource } from '../key/key.ts';
import { type Misspelling, misspellingIn } from '../key/misspelling.ts';
import { type LogSettings, warn } from '../model/logger.ts';
import type { ConsumedMessage, MessageSource } from '../model/message.ts';

/** A check parses the value again. So after this many of a topic's messages without the key, only a sample is checked. */
const fullChecks = 1_000;
/** The interval is a prime, so that event types which take turns are all sampled. */
const sampleInterval = 97;
const maxNameCharacters = 200;

/** Warns once for each topic whose messages show that the `key` option is misspelt. It changes no key. */
export class SpellingCheck {
  readonly #settings: LogSettings;
  /** How many messages of each topic have lacked the key, or `null` once the topic has had its warning. */
  readonly #misses = new Map<string | null, number | null>();

  constructor(settings: LogSettings) {
    this.#settings = settings;
  }

  /** Examines a message in which `key` has found nothing, and which is identified by `substitute` instead. */
  noteMiss(message: ConsumedMessage, source: MessageSource, key: KeySource, substitute: 'header' | 'position'): void {
    const { topic } = source;
    const misses = this.#misses.get(topic);
    if (misses === null) return;
    const count = (misses ?? 0) + 1;
    const misspelling = count <= fullChecks || count % sampleInterval === 0 ? misspellingIn(message, key) : null;
    this.#misses.set(topic, misspelling === null ? count : null);
    if (misspelling === null) return;
    const used = substitute === 'header' ? 'idempotency-key header' : 'position in the log';
    warn(
      this.#settings,
      'SENDONCE_KEY_MISSPELT',
      `${this.#settings.namespace}: an event${topic === null ? '' : ` in ${topic}`} ${describeMisspelling(misspelling)}. Its ${used} identifies it instead, so an event that is published twice can take effect twice. Correct dedup.key. If the group has handled events that may be redelivered, follow "Change the idempotency key" in the manual`,
      source,
    );
  }
}

function describeMisspelling({ kind, given, found }: Misspelling): string {
  const what = kind === 'header' ? 'header' : 'field';
  return `lacks the ${what} ${JSON.stringify(given)} that dedup.key names, but has ${JSON.stringify(found.slice(0, maxNameCharacters))}`;
}
