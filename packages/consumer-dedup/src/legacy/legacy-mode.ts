import { platformRuntime, within } from '@sendonce/foundation';
import { asUpkeep } from '../model/hooks.ts';
import { reasonWithCodesOf, warn } from '../model/logger.ts';
import type { DedupStore, LegacyKeysAnswer } from '../model/store.ts';
import type { Settings } from '../options.ts';
import { scopedKeyPattern } from './name-reader.ts';

// Decides whether keys are also looked up under their format 1 legacy name, the name without the `topic/tenant/` prefix (see legacy-name.ts). With
// `legacyKeys: 'auto'`, the deduplicator asks the store about once a minute. The store answers from its record of the last search, and the
// legacy names are no longer read once no such key is left.

const searchEveryMs = 60_000;
/** How long `open` and `close` wait for a search. A search that takes longer continues in the background. */
const searchWaitMs = 5_000;

/**
 * Tracks whether keys are also read in format 1, which doubles the store's work. If the store can search for such keys, the
 * mode is on until a search finds none.
 */
export class LegacyMode {
  readonly #store: DedupStore;
  readonly #settings: Settings;
  readonly #warned = new Set<string>();
  #keys: LegacyKeysAnswer['keys'];
  #hasResult = false;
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

  /** Runs the first search. */
  async open(): Promise<void> {
    if (this.#store.findLegacyKeys !== undefined) await this.#briefly(this.#search());
  }

  searchIfDue(): void {
    if (this.#store.findLegacyKeys === undefined || this.#closing.signal.aborted) return;
    if (performance.now() - this.#searchedMs >= searchEveryMs) void this.#search();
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
        signal,
      });
      this.#keys = keys;
      this.#hasResult = true;
      for (const warning of warnings) this.#warn(warning);
    } catch (error) {
      if (signal.aborted || this.#hasResult || !this.isOn) return;
      this.#warn(
        `the store could not be searched for keys in format 1 (${reasonWithCodesOf(error)}), so each key is also looked up in that format. Set legacyKeys: false if there are none`,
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
