import { checkHandler, checkIsolation, maxBatchMessages } from './call-checks.ts';
import { type GroupWatch, StoreGroupWatch } from './groups/group-watch.ts';
import {
  type AdapterReports,
  createEachBatch,
  createEachMessage,
  type EachBatch,
  type EachBatchOptions,
  type EachMessage,
  type EachMessageOptions,
  type OnBlocked,
} from './kafkajs/kafkajs.ts';
import { createFingerprintReader, type FingerprintReader, withJsonDigest } from './key/fingerprint.ts';
import { createFirstPositionReader, type FirstPositionReader } from './key/first-position.ts';
import { createKeyReader, type KeyReader, positionKey } from './key/key.ts';
import { createKeyScope, type KeyScope } from './key/key-scope.ts';
import { createAliasReader, type FormerKey, type Keyed } from './legacy/alias-reader.ts';
import { withAliases } from './legacy/aliased-leases.ts';
import { LegacyMode } from './legacy/legacy-mode.ts';
import { DedupConfigError, DedupError, KeyError, networkCode, StoreUnavailableError } from './model/errors.ts';
import { checkExpectedOffset, expectedOffsetOf } from './model/expected-offset.ts';
import type {
  BatchHandler,
  BatchMarks,
  Handler,
  Isolation,
  LeaseBatchContext,
  LeaseContext,
  TransactionContext,
} from './model/handler.ts';
import { callHook, type MessageWatch, type OutcomeEvent, observed } from './model/hooks.ts';
import { reasonOf, warn } from './model/logger.ts';
import { type ConsumedMessage, type MessageSource, sourceOf, type TopicPartition } from './model/message.ts';
import { snapshotOf } from './model/message-snapshot.ts';
import { strayCharacterWarning } from './model/option-values.ts';
import { type Failed, isCommittable, type Outcome } from './model/outcome.ts';
import type { DedupStore, MaintenanceStep, StoredOffset, TransactionStore } from './model/store.ts';
import { type DeduplicatorOptions, resolveOptions, type Settings } from './options.ts';
import { type Found, failed, groupByKey, nextOffsets, type Read, spread } from './run/batch-plan.ts';
import { batchResults } from './run/batch-results.ts';
import { LeaseRunner } from './run/lease-runner.ts';
import type { Job, Runner } from './run/runner.ts';
import { withTimeout } from './run/timeout.ts';
import { TransactionRunner } from './run/transaction-runner.ts';
import { noteOf, runWatched, watchMessages } from './run/watched-message.ts';

/** The context of a single-message handler, for store `S`. */
export type ContextOf<S extends DedupStore> =
  S extends TransactionStore<infer Client> ? TransactionContext<Client> : LeaseContext;

/** The context of a batch handler, for store `S`. */
export type BatchContextOf<S extends DedupStore> =
  S extends TransactionStore<infer Client> ? TransactionContext<Client> : LeaseBatchContext;

export interface BatchOptions {
  /**
   * Whether a handler failure fails the whole batch or only the messages that cause it.
   * @defaultValue `'batch'`
   */
  readonly isolate?: Isolation | undefined;
  /**
   * The messages' topic, partition and topic ID, for clients whose messages do not carry them.
   * @defaultValue taken from each message
   */
  readonly at?: TopicPartition | undefined;
}

/** A topic name with its ID, which distinguishes a recreated topic. */
export interface TopicWithId {
  readonly topic: string;
  readonly topicId: string;
}

/**
 * Processes each business event once, within its store's guarantee (see the crash table in
 * docs/deduplication.md).
 */
export interface Deduplicator<S extends DedupStore, M extends ConsumedMessage = ConsumedMessage> {
  /**
   * Runs `handler` unless the message's key was already processed. Never rejects: every error,
   * including the handler's, is an outcome. Commit the offset only after a committable outcome: see
   * `committable()`, or use the KafkaJS adapters.
   *
   * `at` supplies the topic, partition and topic ID if the message does not carry them.
   */
  process<T extends M, R>(message: T, handler: Handler<T, ContextOf<S>, R>, at?: TopicPartition): Promise<Outcome<R>>;
  /**
   * Like `process`, for a batch; the handler gets only the new messages. Returns one outcome per
   * message, in order. More than {@link maxBatchMessages} messages reject with
   * {@link DedupConfigError}, and none is processed.
   */
  processBatch<T extends M, R>(
    messages: readonly T[],
    handler: BatchHandler<T, BatchContextOf<S> & BatchMarks, R>,
    options?: BatchOptions,
  ): Promise<Outcome<R | undefined>[]>;
  /**
   * Creates a KafkaJS `eachMessage` handler. A message that cannot be committed (its handler threw,
   * its key conflicts with another payload, or it has no key) blocks its partition and is
   * redelivered. Use `onUncommittable` to dead-letter it and continue.
   */
  eachMessage<T extends M, R>(handler: Handler<T, ContextOf<S>, R>, options?: EachMessageOptions<T>): EachMessage<T>;
  /**
   * Creates a KafkaJS `eachBatch` handler. It resolves offsets as it goes and, like `eachMessage`,
   * stops at the first message that cannot be committed.
   */
  eachBatch<T extends M, R>(
    handler: BatchHandler<T, BatchContextOf<S> & BatchMarks, R>,
    options?: EachBatchOptions<T>,
  ): EachBatch<T>;
  /**
   * Checks the store, so that a misconfiguration fails at startup. Otherwise the first `process`
   * call runs this check.
   */
  ready(): Promise<void>;
  /** Whether the option `commitOffsets` is on. */
  readonly commitsOffsets: boolean;
  /** True: `process` and `processBatch` check `at.expectedOffset`. */
  readonly checksOffsets?: boolean | undefined;
  /** The option `namespace`. */
  readonly namespace?: string | undefined;
  /**
   * The offsets that `commitOffsets` has stored, from which to resume each partition. Pass a
   * topic's current ID, if known, to exclude the offsets of a deleted topic with the same name.
   */
  offsets(topics: readonly (string | TopicWithId)[]): Promise<readonly StoredOffset[]>;
  /**
   * For consumer libraries: starts to watch for other groups that use this namespace. `@sendonce/consumer` and the KafkaJS adapters call it.
   * `null` with `allowSharedNamespace`.
   */
  watchGroup?(groupId: string, topics: readonly string[]): GroupWatch | null;
  /**
   * Runs one retention step, if one is due. Transaction stores do this automatically while they
   * process messages.
   */
  maintain(): Promise<MaintenanceStep>;
  /** Waits for running calls; later calls fail. Does not close the store's connections. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Creates a deduplicator without contacting the store: see `ready()`.
 * @throws {DedupConfigError} for invalid options.
 */
export function createDeduplicator<S extends DedupStore, M extends ConsumedMessage = ConsumedMessage>(
  options: DeduplicatorOptions<S, M>,
): Deduplicator<S, M> {
  return new StoreDeduplicator<S, M>(options.store, resolveOptions(options));
}

/**
 * The longest interval between retention checks: negligible in cost, yet frequent enough that no
 * step is late.
 */
const maintainMostMs = 60_000;
const maintainChecksPerRetention = 50;

class StoreDeduplicator<S extends DedupStore, M extends ConsumedMessage> implements Deduplicator<S, M> {
  readonly checksOffsets = true;
  readonly #store: DedupStore;
  readonly #settings: Settings;
  readonly #readKey: KeyReader;
  readonly #scope: KeyScope;
  readonly #firstPosition: FirstPositionReader;
  readonly #readFingerprint: FingerprintReader;
  readonly #legacy: LegacyMode;
  readonly #runner: Runner<never>;
  readonly #running = new Set<Promise<unknown>>();
  readonly #maintainEveryMs: number;
  #maintainedMs = Number.NEGATIVE_INFINITY;
  #hasWarnedOfMissingTopic = false;
  #opened: Promise<void> | null = null;
  #closed = false;

  constructor(store: DedupStore, settings: Settings) {
    this.#store = store;
    this.#settings = settings;
    this.#readKey = createKeyReader(settings.key);
    this.#scope = createKeyScope(settings.scope);
    this.#firstPosition = createFirstPositionReader(settings.scope.originalTopics);
    this.#readFingerprint = createFingerprintReader(settings.fingerprint);
    this.#legacy = new LegacyMode(store, settings);
    const readAliases = createAliasReader(settings.scope);
    const aliasesOf = (keyed: Keyed) => readAliases(keyed, this.#legacy.isOn);
    const runner =
      store.kind === 'lease'
        ? new LeaseRunner(withAliases(store, aliasesOf), settings)
        : new TransactionRunner(store, settings, aliasesOf);
    // The public types pair each store with its own context; inside, the pairing is this line.
    this.#runner = runner as Runner<never>;
    this.#maintainEveryMs = Math.min(maintainMostMs, settings.retentionMs / maintainChecksPerRetention);
    const stray = strayCharacterWarning('namespace', settings.namespace);
    if (stray !== null) warn(settings, 'SENDONCE_STRAY_CHARACTER', stray);
  }

  async process<T extends M, R>(
    message: T,
    handler: Handler<T, ContextOf<S>, R>,
    at?: TopicPartition,
  ): Promise<Outcome<R>> {
    const contextOf = (this.#store.kind === 'lease' ? single : (context: unknown) => context) as (
      context: BatchContextOf<S>,
    ) => ContextOf<S>;
    const running = this.#run<T, R, BatchContextOf<S>>([message], at, 'batch', false, async (fresh, context) => [
      await handler(fresh[0]!, contextOf(context)),
    ]);
    return (await this.#track(running))[0]!;
  }

  async processBatch<T extends M, R>(
    messages: readonly T[],
    handler: BatchHandler<T, BatchContextOf<S> & BatchMarks, R>,
    { isolate = 'batch', at }: BatchOptions = {},
  ): Promise<Outcome<R | undefined>[]> {
    if (!Array.isArray(messages)) throw new DedupConfigError('messages: must be an array', ['messages']);
    checkHandler(handler);
    if (messages.length > maxBatchMessages) {
      throw new DedupConfigError(`messages: ${messages.length} in one call; pass at most ${maxBatchMessages}`, [
        'messages',
      ]);
    }
    checkIsolation(isolate);
    return this.#track(
      this.#run<T, R | undefined, BatchContextOf<S>>(messages, at, isolate, true, async (fresh, context) => {
        const given = [...fresh];
        return batchResults<T, R>(fresh, given, await handler(given, { markDone: markInTransaction, ...context }));
      }),
    );
  }

  eachMessage<T extends M, R>(handler: Handler<T, ContextOf<S>, R>, options?: EachMessageOptions<T>): EachMessage<T> {
    checkHandler(handler);
    return createEachMessage((message, at) => this.process(message, handler, at), this.#reports, options);
  }

  eachBatch<T extends M, R>(
    handler: BatchHandler<T, BatchContextOf<S> & BatchMarks, R>,
    options?: EachBatchOptions<T>,
  ): EachBatch<T> {
    checkHandler(handler);
    return createEachBatch((messages, batch) => this.processBatch(messages, handler, batch), this.#reports, options);
  }

  ready(): Promise<void> {
    this.#opened ??= this.#open().catch((error: unknown) => {
      this.#opened = null;
      throw error;
    });
    return this.#opened;
  }

  get namespace(): string {
    return this.#settings.namespace;
  }

  get commitsOffsets(): boolean {
    return this.#settings.commitOffsets;
  }

  async offsets(topics: readonly (string | TopicWithId)[]): Promise<readonly StoredOffset[]> {
    if (this.#store.kind === 'lease' || !this.#settings.commitOffsets) {
      throw new DedupConfigError('commitOffsets: is off, so no offsets are stored; turn it on', ['commitOffsets']);
    }
    await this.ready();
    const ids = new Map(topics.map((each) => (typeof each === 'string' ? [each, null] : [each.topic, each.topicId])));
    const stored = await this.#store.offsets(this.#settings.namespace, [...ids.keys()]);
    // A store written against the first release has neither topic ids nor readers.
    return stored
      .map(({ topicId = null, reader = null, ...offset }) => ({ ...offset, topicId, reader }))
      .filter(({ topic, topicId }) => topicId === null || topicId === (ids.get(topic) ?? topicId));
  }

  watchGroup(groupId: string, topics: readonly string[], closesLate = false): GroupWatch | null {
    if (this.#settings.allowSharedNamespace) return null;
    const whenOpen = async <T>(request: () => Promise<T>): Promise<T | undefined> =>
      this.#closed ? undefined : this.#track(this.ready().then(request, () => undefined));
    return new StoreGroupWatch({ store: this.#store, settings: this.#settings, whenOpen }, groupId, topics, closesLate);
  }

  async maintain(): Promise<MaintenanceStep> {
    if (this.#store.kind === 'lease') return 'none';
    await this.ready();
    return this.#store.maintain();
  }

  async close(): Promise<void> {
    this.#closed = true;
    await Promise.allSettled([...this.#running, this.#legacy.close()]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run<T extends M, R, Context>(
    messages: readonly T[],
    at: TopicPartition | undefined,
    isolate: Isolation,
    isBatch: boolean,
    invoke: (fresh: readonly T[], context: Context) => Promise<readonly R[]>,
  ): Promise<Outcome<R>[]> {
    const startMs = performance.now();
    const sources = messages.map((message) => readSource(message, at));
    const watches = watchMessages(this.#settings.hooks, messages, (index) => placeOf(sources[index]!));
    const reads = messages.map((message, index) =>
      this.#read(message, sources[index]!, at, index, watches === null ? null : noteOf(watches[index])),
    );
    const groups = groupByKey(reads, this.#store.kind === 'lease' ? 'by-message' : 'by-key');
    const checked =
      this.#settings.commitOffsets && at?.expectedOffset !== undefined
        ? { ...at, expectedOffset: expectedOffsetOf(sources.map(placeOf), at) }
        : undefined;
    const restores: (() => void)[] = [];
    const job: Job<T, R, Context> = {
      groups,
      isolate,
      isBatch,
      invoke: (fresh, context) =>
        invoke(
          fresh.map(({ message, index }) => {
            // An earlier call of the handler may have changed it.
            restores[index]?.();
            restores[index] ??= snapshotOf(message);
            return message;
          }),
          context,
        ),
      offsetsAfter: (found) =>
        this.#settings.commitOffsets ? nextOffsets(sources, spread(reads, groups, found), checked ?? at) : [],
    };
    const watch = watches?.length === 1 ? watches[0] : undefined;
    const outcomes = spread(reads, groups, await runWatched(watch, () => this.#find(job, checked)));
    this.#report(sources, outcomes, performance.now() - startMs, watches);
    return outcomes;
  }

  async #find<T, R, Context>(job: Job<T, R, Context>, checked: TopicPartition | undefined): Promise<Found<T, R>> {
    if (job.groups.length === 0) return new Map();
    try {
      if (this.#closed) throw new DedupError('the deduplicator is closed; create a new one', { code: 'CLOSED' });
      await this.ready();
      if (checked?.expectedOffset !== undefined && !this.#storeChecksOffsets) await this.#checkOffset(checked);
    } catch (error) {
      return new Map(job.groups.map((group) => [group, failed(group, 'store', error)]));
    }
    const found = await (this.#runner as Runner<Context>).run(job);
    this.#legacy.count(job.groups.length);
    this.#maintainWhenDue();
    return found;
  }

  get #storeChecksOffsets(): boolean {
    return this.#store.kind === 'transaction' && this.#store.checksOffsets === true;
  }

  /** For a store that does not check the expected offset in its transaction. */
  async #checkOffset(at: TopicPartition): Promise<void> {
    const { topic, topicId } = at;
    const reading = this.offsets([topicId === undefined ? topic : { topic, topicId }]);
    const stored = await withTimeout(reading, this.#settings.storeTimeoutMs, 'reading the stored offsets');
    checkExpectedOffset(at, stored.find(({ partition }) => partition === at.partition)?.nextOffset ?? 0n);
  }

  async #open(): Promise<void> {
    const { retentionMs, storeTimeoutMs } = this.#settings;
    const store = this.#store;
    const opening: Promise<unknown> = store.kind === 'lease' ? store.open().then(() => []) : store.open(retentionMs);
    const warnings = await withTimeout(opening, storeTimeoutMs, `opening the ${store.name} store`).catch(
      (cause: unknown) => {
        if (cause instanceof DedupError) throw cause;
        throw new StoreUnavailableError(
          `the ${store.name} store is unreachable${networkCode(cause)}; do not commit the offset`,
          { cause },
        );
      },
    );
    for (const warning of Array.isArray(warnings) ? warnings : [])
      warn(this.#settings, 'SENDONCE_WEAK_GUARANTEES', warning);
    await this.#legacy.open(warnings === undefined);
  }

  #read<T extends M>(
    message: T,
    source: MessageSource | Failed,
    at: TopicPartition | undefined,
    index: number,
    note: string | null,
  ): Read<T> {
    if ('status' in source) return source;
    try {
      const { onMissingKey, commitOffsets } = this.#settings;
      if (commitOffsets && (source.topic === null || source.partition === null || source.offset === null)) {
        throw new DedupConfigError('commitOffsets: is on, and the message has no topic, partition and offset', [
          'commitOffsets',
        ]);
      }
      const position = onMissingKey === 'use-position' ? () => positionKey(source, at?.topicId) : () => null;
      let formerKey: FormerKey | null = null;
      const onFormer = (blank: Buffer | null): void => {
        const key =
          blank ?? (source.topic === null || source.partition === null || source.offset === null ? null : position());
        if (key !== null) formerKey = { key, isBlank: blank !== null };
      };
      let businessKey = this.#readKey(message, onFormer);
      if (businessKey === null && onMissingKey === 'use-position') {
        const first = this.#firstPosition(message, source, at);
        businessKey = first === undefined ? position() : positionKey(first, first.topicId);
        // Earlier releases gave a moved message the key of its new position.
        if (first !== undefined && formerKey === null) onFormer(null);
      }
      if (businessKey === null) {
        throw new KeyError(
          "the message has no key for deduplication, or a blank one, in the header idempotency-key or wherever the `key` option points; set it in the producer, or use onMissingKey: 'use-position'",
          'MISSING_KEY',
        );
      }
      if (source.topic === null) this.#warnOfMissingTopic();
      const key = this.#scope(businessKey, message, source.topic, at?.originalTopic);
      const fingerprint = this.#readFingerprint(message);
      const kept = this.#settings.fingerprint === 'value' ? withJsonDigest(note, message, fingerprint!) : note;
      return { message, index, key, businessKey, formerKey, source, fingerprint, note: kept };
    } catch (error) {
      return unreadable(error);
    }
  }

  #warnOfMissingTopic(): void {
    const { namespace, scope } = this.#settings;
    if (this.#hasWarnedOfMissingTopic || scope.scope === 'namespace') return;
    this.#hasWarnedOfMissingTopic = true;
    warn(
      this.#settings,
      'SENDONCE_TOPIC_NOT_TOLD',
      `${namespace}: a message was passed without its topic, so its key cannot be distinguished from the same key in another topic. Pass { topic, partition } with the message, or set scope: 'namespace' if keys are unique across topics`,
    );
  }

  #report(
    sources: readonly (MessageSource | Failed)[],
    outcomes: readonly Outcome[],
    durationMs: number,
    watches: readonly (MessageWatch | undefined)[] | null,
  ): void {
    const { hooks } = this.#settings;
    if (hooks.onOutcome === undefined && watches === null) return;
    for (const [index, outcome] of outcomes.entries()) {
      const event = this.#event(placeOf(sources[index]!), outcome, durationMs);
      const watch = watches?.[index];
      if (watch !== undefined) callHook(watch, watch.onOutcome, () => event);
      callHook(hooks, hooks.onOutcome, () => event);
    }
  }

  #event(source: MessageSource, outcome: Outcome, durationMs: number): OutcomeEvent {
    const { status, key } = outcome;
    return {
      namespace: this.#settings.namespace,
      store: this.#store.name,
      source,
      status,
      key,
      reason: status === 'failed' ? outcome.reason : null,
      error: isCommittable(outcome) ? null : outcome.error,
      first: status === 'duplicate' || status === 'conflict' ? outcome.first : null,
      durationMs,
    };
  }

  readonly #onBlocked: OnBlocked = ({ at, message, outcome: { status }, error, deliveries, retryInMs }) => {
    const { namespace, hooks } = this.#settings;
    const source = placeOf(readSource(message, at));
    callHook(hooks, hooks.onPartitionBlocked, () => ({ namespace, source, status, error, deliveries, retryInMs }));
    warn(
      this.#settings,
      'SENDONCE_PARTITION_BLOCKED',
      `${namespace}: ${at.topic}-${at.partition} is blocked at offset ${source.offset} (${status}, delivery ${deliveries}): ${reasonOf(error)}. Retrying in ${retryInMs / 1_000} s; use onUncommittable to dead-letter or skip the message`,
      { ...source, err: error },
    );
  };

  readonly #reports: AdapterReports = {
    onBlocked: this.#onBlocked,
    watch: (groupId) => this.watchGroup(groupId, [], true),
    warn: ({ message }) => warn(this.#settings, 'SENDONCE_SHARED_NAMESPACE', message),
  };

  /** Runs in the background: no message waits for it, and a failure only emits an event. */
  #maintainWhenDue(): void {
    const store = this.#store;
    if (store.kind === 'lease' || performance.now() - this.#maintainedMs < this.#maintainEveryMs) return;
    this.#maintainedMs = performance.now();
    const maintaining = observed(this.#settings, store.name, 'maintain', 0, () => store.maintain());
    void this.#track(maintaining.catch(() => undefined));
  }

  #track<T>(work: Promise<T>): Promise<T> {
    this.#running.add(work);
    const forget = (): void => void this.#running.delete(work);
    work.then(forget, forget);
    return work;
  }
}

const nowhere: MessageSource = { topic: null, partition: null, offset: null };

function placeOf(source: MessageSource | Failed): MessageSource {
  return 'status' in source ? nowhere : source;
}

function readSource(message: ConsumedMessage, at: TopicPartition | undefined): MessageSource | Failed {
  try {
    return sourceOf(message, at);
  } catch (error) {
    return unreadable(error);
  }
}

function unreadable(error: unknown): Failed {
  return { status: 'failed', key: null, reason: error instanceof DedupConfigError ? 'config' : 'message', error };
}

/** A transaction's effects commit or roll back together: there is nothing to mark. A lease store's context has its own. */
const markInTransaction: BatchMarks['markDone'] = () => Promise.resolve();

/** The context of a batch of one, as a single-message handler gets it. */
function single({ fences, attempts, signal }: LeaseBatchContext): LeaseContext {
  return { fence: fences[0]!, attempt: attempts[0]!, signal };
}
