import { checkOptions } from './argument-checks.ts';
import type { FingerprintSource } from './key/fingerprint.ts';
import { idempotencyKeyHeader, type KeySource } from './key/key.ts';
import { checkOriginalTopics, type KeyScopeOptions } from './key/key-scope.ts';
import type { TopicRules } from './key/topic-rules.ts';
import { type DedupHooks, hookNames } from './model/hooks.ts';
import type { DedupLogEntry, DedupLogger } from './model/logger.ts';
import type { ConsumedMessage, OriginalTopic } from './model/message.ts';
import { choice, fail, flag, flagOrAuto, given, lowerCase, wholeNumber } from './model/option-values.ts';
import type { DedupStore } from './model/store.ts';

export interface DeduplicatorOptions<S extends DedupStore, M extends ConsumedMessage = ConsumedMessage> {
  /** Where keys are kept: `memoryStore()`, `postgresStore()`, `pgliteStore()` or `redisStore()`. */
  readonly store: S;
  /** Scopes the keys: the same key in two namespaces is two keys. Name the effect, as in `ledger`. 1 to 100 bytes, no NUL. */
  readonly namespace: string;
  /**
   * Where to read the business key.
   * @defaultValue `{ header: 'idempotency-key' }`
   */
  readonly key?: KeySource<M> | undefined;
  /**
   * Where a key is unique. `'topic'`: in the topic that its message was first written to, so that a
   * refund is not mistaken for its payment. `'namespace'`: across all topics. All deduplicators of
   * a namespace must agree.
   * @defaultValue `'topic'`
   */
  readonly scope?: 'topic' | 'namespace' | undefined;
  /**
   * Where to read a message's tenant, such as a header. Keys are then unique per tenant. If the callers of your API choose their own keys,
   * this keeps one caller from using up another's key. The producing service must write the tenant into the message from the authenticated
   * caller, and must not let the caller choose it.
   * @defaultValue no tenants
   */
  readonly tenant?: KeySource<M> | undefined;
  /**
   * Maps retry and dead-letter topics to their original topic: `{ 'payments.retry': 'payments' }`.
   * For a topic that serves several, name the header that carries it: `{ failed: { header:
   * 'original-topic' } }`.
   * @defaultValue `{}`
   */
  readonly originalTopics?: Readonly<Record<string, OriginalTopic>> | undefined;
  /**
   * Whether keys are also read and written in format 1, without topic and tenant, as the first
   * release stored them. That doubles the store's work. `'auto'`: while the store has such keys. A
   * custom store is not searched: set `true` if it has some.
   * @defaultValue `'auto'`
   */
  readonly legacyKeys?: boolean | 'auto' | undefined;
  /**
   * What is compared to distinguish a duplicate from a different payload with the same key.
   * @defaultValue `'value'`
   */
  readonly fingerprint?: FingerprintSource<M> | undefined;
  // See rule D8 (retention of idempotency keys).
  /**
   * The minimum time for which a processed key is remembered. Make it longer than any replay that
   * you might run.
   * @defaultValue `604_800_000` (7 days)
   */
  readonly retentionMs?: number | undefined;
  /**
   * What to do with a message without a key. `'use-position'` uses its `idempotency-key` header, or else its topic, partition and offset,
   * which detects a redelivered record but not an event that was sent twice.
   * @defaultValue `'fail'`
   */
  readonly onMissingKey?: 'fail' | 'use-position' | undefined;
  /**
   * What to do while another consumer is processing the key: wait for its result, or report
   * `in-progress` at once.
   * @defaultValue `'wait'`
   */
  readonly onInProgress?: 'wait' | 'report' | undefined;
  /**
   * How long to wait for another consumer before reporting `in-progress`.
   * @defaultValue `30_000`
   */
  readonly waitMs?: number | undefined;
  /**
   * Stores the handler's return value as JSON and returns it with duplicates. Costs one more write
   * per message.
   * @defaultValue `false`
   */
  readonly keepResult?: boolean | undefined;
  /**
   * How long to wait for a store response before the message fails.
   * @defaultValue `30_000`
   */
  readonly storeTimeoutMs?: number | undefined;
  /**
   * How long a claim is held without renewal. It is renewed for as long as the handler runs, so it
   * expires only if the process crashes, its host disappears or its event loop is blocked. No
   * effect on PGlite, which ends with its process.
   * @defaultValue `30_000`, or `retentionMs` if that is shorter
   */
  readonly leaseMs?: number | undefined;
  /**
   * Stores each partition's next offset in the same transaction as the effect, to resume from. `@sendonce/consumer` instead stores the
   * offset once for each commit to Kafka. Transaction stores only.
   * @defaultValue `false`
   */
  readonly commitOffsets?: boolean | undefined;
  /**
   * Lets several consumer groups use this namespace at the same time, so that only one of them handles each event. With `false`,
   * such sharing is reported as a mistake, and looking for it costs each consumer one store request every five seconds.
   * @defaultValue `false`
   */
  readonly allowSharedNamespace?: boolean | undefined;
  /** Callbacks for outcomes, store operations and lease events. */
  readonly hooks?: DedupHooks | undefined;
  /**
   * Receives warnings, such as a blocked partition: pino, winston, `console`, Nest's `Logger`, or your own.
   * @defaultValue none: warnings go to `process.emitWarning`
   */
  readonly logger?: DedupLogger | ((entry: DedupLogEntry) => void) | undefined;
}

/** The property under which `@sendonce/client` passes its internal {@link ClientSettings} among the options. */
export const clientSettings: unique symbol = Symbol.for('sendonce.client-settings');

interface ClientSettings {
  /**
   * The rules of each consumed topic. They are listed here only so that an invalid rule fails at startup: the rules that apply to a message
   * are attached to that message.
   */
  readonly topics: readonly TopicRules[];
  /** Whether a message whose business key was processed under another Kafka record key is a conflict instead of a duplicate. */
  readonly refusesSharedKeys: boolean;
  /** Whether a tombstone is invalid if the option `key` finds no business key in it. */
  readonly refusesKeylessTombstones: boolean;
  /** The client's option `strict`, which changes what idempotency keys are derived from. */
  readonly isStrict?: boolean;
  /** Called for each warning `SENDONCE_CALL_UNSETTLED` that the deduplicator logs. */
  readonly countUnsettledCall?: () => void;
  /** Called before each transaction. If it returns an error, the transaction fails with it as in an outage of the store, so messages wait. */
  readonly storeRefusal?: (() => Error | null) | undefined;
}

type Options = DeduplicatorOptions<DedupStore>;
type Combined = 'store' | 'scope' | 'tenant' | 'originalTopics' | 'onInProgress' | 'logger';

/** The validated options, with defaults filled in. `onInProgress: 'report'` is represented as a `waitMs` of 0. */
export type Settings = { readonly [Name in Exclude<keyof Options, Combined>]: NonNullable<Options[Name]> } & {
  readonly scope: KeyScopeOptions;
  readonly client?: ClientSettings | undefined;
  readonly logger: Options['logger'];
};

const dayMs = 86_400_000;
export const defaultRetentionMs: number = 7 * dayMs;
const maxNamespaceBytes = 100;
/** setTimeout's own limit: a longer delay fires at once. */
const maxTimerMs = 2 ** 31 - 1;
/** The longest retention is a century: far above any need, and far below the point where milliseconds stop being exact. */
const maxRetentionMs = 36_500 * dayMs;

const known: readonly (keyof Options)[] = [
  'store',
  'namespace',
  'key',
  'scope',
  'tenant',
  'originalTopics',
  'legacyKeys',
  'fingerprint',
  'retentionMs',
  'onMissingKey',
  'onInProgress',
  'waitMs',
  'keepResult',
  'storeTimeoutMs',
  'leaseMs',
  'commitOffsets',
  'allowSharedNamespace',
  'hooks',
  'logger',
];

/** Checks every option and fills in the defaults. Throws {@link DedupConfigError}; unknown options are errors too. */
export function resolveOptions<S extends DedupStore, M extends ConsumedMessage>(
  options: DeduplicatorOptions<S, M>,
): Settings {
  checkOptions(options, known);
  const { store, namespace, hooks = {} } = options;
  if (store?.kind !== 'lease' && store?.kind !== 'transaction') {
    fail('store', 'must be a store: memoryStore(), postgresStore(), pgliteStore(), redisStore()');
  }
  checkNamespace(namespace);
  for (const name of Object.keys(hooks)) {
    if (!(hookNames as readonly string[]).includes(name))
      fail('hooks', `has no ${name}; the hooks are ${hookNames.join(', ')}`);
  }
  const { logger } = options;
  if (logger !== undefined && typeof logger !== 'function' && typeof logger?.warn !== 'function') {
    fail('logger', "must have a warn(message) method, or be a function; omit it to use Node's process warnings");
  }
  const commitOffsets = flag('commitOffsets', options.commitOffsets);
  if (store.kind === 'lease' && commitOffsets) {
    fail(
      'commitOffsets',
      `needs a store with transactions, and the ${store.name} store has none; remove it, or use Postgres`,
    );
  }
  const { tenant, originalTopics = {} } = options;
  const scope = choice('scope', options.scope, ['topic', 'namespace']);
  const onMissingKey = choice('onMissingKey', options.onMissingKey, ['fail', 'use-position']);
  checkOriginalTopics(originalTopics);
  if (scope === 'namespace' && options.originalTopics !== undefined && onMissingKey !== 'use-position') {
    fail('originalTopics', "has no effect with scope: 'namespace'; remove one of them", 'scope');
  }
  const retentionMs = wholeNumber('retentionMs', options.retentionMs, defaultRetentionMs, 1000, maxRetentionMs);
  const leaseMs = wholeNumber('leaseMs', options.leaseMs, Math.min(30_000, retentionMs), 100, maxTimerMs);
  if (leaseMs > retentionMs)
    fail('leaseMs', `is ${leaseMs}, longer than retentionMs, ${retentionMs}; make it shorter`, 'retentionMs');
  const onInProgress = choice('onInProgress', options.onInProgress, ['wait', 'report']);
  if (onInProgress === 'report' && given(options.waitMs) !== undefined) {
    fail('waitMs', "has no effect with onInProgress: 'report'; remove one of them", 'onInProgress');
  }
  const client = Reflect.get(options, clientSettings) as ClientSettings | undefined;
  const hasTopicTenants = client?.topics.some((rules) => rules.tenant !== undefined);
  return {
    namespace,
    key: (given(options.key) ?? { header: idempotencyKeyHeader }) as KeySource,
    scope: { scope, tenant: tenant as KeySource | undefined, originalTopics, hasTopicTenants },
    legacyKeys: flagOrAuto('legacyKeys', options.legacyKeys),
    fingerprint: (lowerCase(options.fingerprint) ?? 'value') as FingerprintSource,
    retentionMs,
    onMissingKey,
    waitMs: onInProgress === 'report' ? 0 : wholeNumber('waitMs', options.waitMs, 30_000, 1, maxTimerMs),
    keepResult: flag('keepResult', options.keepResult),
    storeTimeoutMs: wholeNumber('storeTimeoutMs', options.storeTimeoutMs, 30_000, 1, maxTimerMs),
    leaseMs,
    commitOffsets,
    allowSharedNamespace: flag('allowSharedNamespace', options.allowSharedNamespace),
    hooks,
    logger,
    client,
  };
}

function checkNamespace(namespace: unknown): void {
  const usable =
    typeof namespace === 'string' &&
    namespace !== '' &&
    namespace.isWellFormed() &&
    !namespace.includes('\0') &&
    Buffer.byteLength(namespace) <= maxNamespaceBytes;
  if (!usable) fail('namespace', `must be text of 1 to ${maxNamespaceBytes} bytes without NUL, such as 'ledger'`);
}
