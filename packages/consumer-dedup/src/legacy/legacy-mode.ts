import { platformRuntime, within } from '@sendonce/kafka-protocol/common';
import { asUpkeep } from '../model/hooks.ts';
import { reasonOf, warn } from '../model/logger.ts';
import type { DedupStore, LegacyKeysAnswer } from '../model/store.ts';
import type { Settings } from '../options.ts';
import { scopedKeyPattern } from './alias-reader.ts';

// The store searches for keys without a topic once per retention period, and stops when none is left. Both formats are
// also written for one retention period after a format 1 release set up the tables, and for a consumer's first 1,000
// messages in an empty namespace of a Redis that such a release has used.
//
// An old key counts for the topic it was read from. If either side has no topic, the payload must match. With `tenant`,
// only the same topic, partition and offset count.

const searchEveryMs = 60_000;
/** A longer search continues in the background. */
const searchWaitMs = 5_000;
/** An empty namespace is taken to have no format 1 consumer when none has shown during this many messages. */
const trialMessages = 1_000;

/** Whether keys are also read and written in format 1, which doubles the store's work. On until the store rules it out. */
export class LegacyMode {
  readonly #store: DedupStore;
  readonly #settings: Settings;
  readonly #warned = new Set<string>();
  #keys: LegacyKeysAnswer['keys'];
  #hasResult = false;
  #messages = 0;
  #searchedMs = Number.NEGATIVE_INFINITY;
  #searching: Promise<void> | null = null;
  readonly #closing = new AbortController();

  constructor(store: DedupStore, settings: Settings) {
    this.#store = store;
    this.#settings = settings;
    this.#keys = store.findLegacyKeys === undefined ? 'absent' : 'present';
  }

  get isOn(): boolean {
    const { legacyKeys } = this.#settings;
    return legacyKeys === 'auto' ? this.#keys !== 'absent' : legacyKeys;
  }

  /** `isFormat1Store`: the store was written against the release of format 1, so it has such keys. */
  async open(isFormat1Store: boolean): Promise<void> {
    if (isFormat1Store) this.#keys = 'present';
    if (this.#store.findLegacyKeys === undefined) return;
    await this.#briefly(this.#search());
  }

  /** Counts handled messages, and repeats the search when it is due. */
  count(messages: number): void {
    if (this.#store.findLegacyKeys === undefined) return;
    const endsTrial = this.#messages < trialMessages && this.#messages + messages >= trialMessages;
    this.#messages += messages;
    const isDue = performance.now() - this.#searchedMs >= searchEveryMs || (endsTrial && this.#keys === 'undecided');
    if (isDue && !this.#closing.signal.aborted) void this.#search();
  }

  async close(): Promise<void> {
    this.#closing.abort();
    if (this.#searching !== null) await this.#briefly(this.#searching);
  }

  #briefly(searching: Promise<void>): Promise<boolean> {
    return within(Math.min(searchWaitMs, this.#settings.storeTimeoutMs), searching, platformRuntime);
  }

  #search(): Promise<void> {
    this.#searching ??= asUpkeep(this.#settings, () => this.#find()).finally(() => {
      this.#searchedMs = performance.now();
      this.#searching = null;
    });
    return this.#searching;
  }

  async #find(): Promise<void> {
    const { namespace, retentionMs, scope, legacyKeys } = this.#settings;
    const { signal } = this.#closing;
    try {
      const { keys, warnings = [] } = await this.#store.findLegacyKeys!({
        namespace,
        retentionMs,
        scopedKey: legacyKeys === 'auto' ? scopedKeyPattern(scope) : null,
        decide: this.#messages >= trialMessages,
        signal,
      });
      this.#keys = keys;
      this.#hasResult = true;
      for (const warning of warnings) this.#warn(warning);
    } catch (error) {
      if (signal.aborted || this.#hasResult || !this.isOn) return;
      this.#warn(
        `the store could not be searched for keys of earlier releases (${reasonOf(error)}), so each key is also stored in their format. Set legacyKeys: false if there are none`,
        error,
      );
    }
  }

  #warn(warning: string, err?: unknown): void {
    if (this.#warned.has(warning)) return;
    this.#warned.add(warning);
    warn(this.#settings, 'SENDONCE_LEGACY_KEYS', `${this.#settings.namespace}: ${warning}`, { err });
  }
}
