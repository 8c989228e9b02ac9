import { platformRuntime, within } from '@sendonce/foundation';
import { asUpkeep } from '../model/hooks.ts';
import { reasonWithCodesOf, warn } from '../model/logger.ts';
import type { DedupStore, LegacyKeysAnswer } from '../model/store.ts';
import type { Settings } from '../options.ts';
import { scopedKeyPattern } from './alias-reader.ts';

// Decides whether keys also need their format 1 alias, the name without the `topic/tenant/` prefix that an earlier release used (see
// alias.ts). With `legacyKeys: 'auto'`, the deduplicator asks the store about once a minute. The store searches for format 1 keys once per
// retention period, and the aliases are no longer claimed once no such key is left.
//
// A consumer of the format 1 release may be running without having written a key yet. So the aliases are also written in two cases where
// the search finds nothing:
//
// - In Postgres, for one retention period after that release set up the tables.
// - In Redis, for a consumer's first 1,000 messages, if the namespace was empty and that release has used the server.

const searchEveryMs = 60_000;
/** How long `open` and `close` wait for a search. A search that takes longer continues in the background. */
const searchWaitMs = 5_000;
/**
 * If no format 1 key has appeared in a new namespace after this many messages, the deduplicator assumes that no consumer of the format 1
 * release is running.
 */
const trialMessages = 1_000;

/**
 * Tracks whether keys are also read and written in format 1, which doubles the store's work. If the store can search for such keys, the
 * mode is on until a search finds none.
 */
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

  /** Runs the first search. `isFormat1Store` is true for a custom store that was written for the format 1 release, and so has such keys. */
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
        isUnscoped: legacyKeys === 'auto' && scopedKeyPattern(scope) === null,
        decide: this.#messages >= trialMessages,
        signal,
      });
      this.#keys = keys;
      this.#hasResult = true;
      for (const warning of warnings) this.#warn(warning);
    } catch (error) {
      if (signal.aborted || this.#hasResult || !this.isOn) return;
      this.#warn(
        `the store could not be searched for keys of earlier releases (${reasonWithCodesOf(error)}), so each key is also stored in their format. Set legacyKeys: false if there are none`,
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
