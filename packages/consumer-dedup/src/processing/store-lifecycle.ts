import { fieldOf, onlyOnce, reasonOf } from '@sendonce/foundation';
import { insufficientPrivilege, sqlState } from '@sendonce/postgres';
import { refuseStrayName } from '../key/stray-names.ts';
import { LegacyMode } from '../legacy/legacy-mode.ts';
import { DedupError, networkCode, StoreUnavailableError } from '../model/errors.ts';
import { checkExpectedOffset } from '../model/expected-offset.ts';
import { asShared, asUpkeep, observed } from '../model/hooks.ts';
import { warn } from '../model/logger.ts';
import type { TopicPartition } from '../model/message.ts';
import { fail } from '../model/option-values.ts';
import type { DedupStore, StoredOffset } from '../model/store.ts';
import { withStoreTimeout } from '../model/store-timeout.ts';
import type { Settings } from '../options.ts';

/** The longest interval between two checks of whether expired keys are due for removal. It makes the cost and the delay negligible. */
const maxMaintenanceIntervalMs = 60_000;
const maintenanceChecksPerRetention = 50;

/** Opens the store on first use, maintains it while messages arrive, and tracks the work that `close` waits for. */
export class StoreLifecycle {
  readonly legacy: LegacyMode;
  readonly #store: DedupStore;
  readonly #settings: Settings;
  #running = 0;
  /** Resolved when `#running` reaches 0. It exists only while `close` waits for that. */
  #idle: PromiseWithResolvers<void> | null = null;
  #nextMaintenanceMs = 0;
  #opened: Promise<void> | null = null;
  #isOpen = false;
  #closed = false;
  readonly #warnOnce = onlyOnce(warn);

  constructor(store: DedupStore, settings: Settings) {
    this.#store = store;
    this.#settings = settings;
    this.legacy = new LegacyMode(store, settings);
  }

  ready(): Promise<void> {
    this.#opened ??= asUpkeep(this.#settings, () => this.#open()).catch((error: unknown) => {
      this.#opened = null;
      throw error;
    });
    return this.#opened;
  }

  /**
   * Returns what a claim must wait for, or `null` if keys may be claimed at once. That is the store's opening, and the check of
   * `at.expectedOffset` for a store that cannot make it itself.
   */
  beforeClaim(at: TopicPartition | undefined): Promise<void> | null {
    if (this.#closed)
      return Promise.reject(new DedupError('the deduplicator is closed; create a new one', { code: 'CLOSED' }));
    const store = this.#store;
    const mustCheck = store.kind === 'transaction' && store.checksOffsets !== true && at?.expectedOffset !== undefined;
    if (mustCheck && this.#settings.commitOffsets) return this.ready().then(() => this.#checkOffset(at));
    return this.#isOpen ? null : this.ready();
  }

  /**
   * Starts the store's maintenance, which removes expired keys, in the background if it is due. No message waits for it. A failure emits an
   * event, and is logged only if a privilege is missing, which waiting does not cure.
   */
  afterClaim(): void {
    if (!this.#isOpen || this.#closed) return;
    this.legacy.searchIfDue();
    const store = this.#store;
    if (store.kind === 'lease' || performance.now() < this.#nextMaintenanceMs) return;
    const intervalMs = Math.min(maxMaintenanceIntervalMs, this.#settings.retentionMs / maintenanceChecksPerRetention);
    this.#nextMaintenanceMs = performance.now() + intervalMs;
    void this.track(
      observed(this.#settings, store.name, 'maintain', 0, async () => asUpkeep(this.#settings, () => store.maintain())),
    ).catch((error: unknown) => this.#warnIfForbidden(error));
  }

  #warnIfForbidden(err: unknown): void {
    if (sqlState(fieldOf(err, 'cause')) !== insufficientPrivilege) return;
    const what = `This process cannot remove expired idempotency keys or call records, so they stay unless another process removes them. Removing them needs TRUNCATE and DELETE, and ${reasonOf(err)}`;
    this.#warnOnce(this.#settings, 'SENDONCE_KEYS_NOT_REMOVED', what, { err });
  }

  async offsets(
    wanted: readonly (string | { topic: string; topicId?: string | undefined })[],
  ): Promise<readonly StoredOffset[]> {
    if (this.#store.kind === 'lease' || !this.#settings.commitOffsets)
      fail('commitOffsets', 'is off, so no offsets are stored; turn it on');
    await this.ready();
    const topics = new Map(
      wanted.map((each) => (typeof each === 'string' ? [each, null] : [each.topic, each.topicId])),
    );
    const store = this.#store;
    const stored = await asUpkeep(this.#settings, () => store.offsets(this.#settings.namespace, [...topics.keys()]));
    return stored.filter(({ topic, topicId }) => topicId === null || topicId === (topics.get(topic) ?? topicId));
  }

  /** Opens the store, then runs `request`. Resolves to `undefined` without running it if opening fails or the deduplicator is closed. */
  readonly whenOpen = async <T>(request: () => Promise<T>): Promise<T | undefined> =>
    this.#closed
      ? undefined
      : this.track(
          this.ready().then(
            () => asUpkeep(this.#settings, request),
            () => undefined,
          ),
        );

  /** Begins work that `close` waits for, until `leave` is called. */
  enter(): void {
    this.#running++;
  }

  readonly leave = (): void => {
    if (--this.#running > 0) return;
    this.#idle?.resolve();
    this.#idle = null;
  };

  track<T>(work: Promise<T>): Promise<T> {
    this.enter();
    work.then(this.leave, this.leave);
    return work;
  }

  async close(): Promise<void> {
    this.#closed = true;
    if (this.#running > 0) this.#idle ??= Promise.withResolvers();
    await Promise.allSettled([this.#idle?.promise, this.legacy.close()]);
  }

  async #open(): Promise<void> {
    const { namespace, retentionMs, storeTimeoutMs } = this.#settings;
    const store = this.#store;
    if (store.kind === 'lease') store.warnThrough?.((code, message) => warn(this.#settings, code, message));
    if (this.#settings.hooks.aroundSharedRequest !== undefined)
      store.shareThrough?.((request) => asShared(this.#settings, request));
    const opening: Promise<unknown> = store.kind === 'lease' ? store.open().then(() => []) : store.open(retentionMs);
    const checking = opening.then((result) =>
      refuseStrayName('namespace', namespace, () => store.hasKeys?.(namespace)).then(() => result),
    );
    const warnings = await withStoreTimeout(store, checking, storeTimeoutMs, `opening the ${store.name} store`).catch(
      (cause: unknown) => {
        if (cause instanceof DedupError) throw cause;
        throw new StoreUnavailableError(
          `the ${store.name} store is unreachable${networkCode(cause)}; do not commit the offset`,
          { cause },
        );
      },
    );
    if (!Array.isArray(warnings))
      fail(
        'store',
        'its open() must resolve to a list of warnings, such as []. If it has keys without a topic, also set legacyKeys: true',
      );
    for (const warning of warnings) warn(this.#settings, 'SENDONCE_WEAK_GUARANTEES', warning);
    await this.legacy.open();
    this.#isOpen = true;
  }

  /** Throws `StoreBehindError` if the stored offset is below the expected one. Used for stores whose transactions do not check that. */
  async #checkOffset(at: TopicPartition): Promise<void> {
    const stored = await withStoreTimeout(
      this.#store,
      this.offsets([at]),
      this.#settings.storeTimeoutMs,
      'reading the stored offsets',
    );
    checkExpectedOffset(at, stored.find(({ partition }) => partition === at.partition)?.nextOffset ?? 0n);
  }
}
