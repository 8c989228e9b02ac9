import { checkOptions } from './call-checks.ts';
import type { FingerprintSource } from './key/fingerprint.ts';
import { idempotencyKeyHeader, type KeySource } from './key/key.ts';
import { checkOriginalTopics, type KeyScopeOptions } from './key/key-scope.ts';
import { type DedupHooks, hookNames } from './model/hooks.ts';
import type { DedupLogger } from './model/logger.ts';
import type { ConsumedMessage, OriginalTopic } from './model/message.ts';
import { choice, fail, flag, flagOrAuto, given, wholeNumber } from './model/option-values.ts';
import type { DedupStore } from './model/store.ts';

export interface DeduplicatorOptions<S extends DedupStore, M extends ConsumedMessage = ConsumedMessage> {
  /** Where keys are kept: `memoryStore()`, `postgresStore()`, `pgliteStore()` or `redisStore()`. */
  readonly store: S;
  /** Scopes the keys: the same key in two namespaces is two keys. Name the effect, as in `ledger`. 1 to 100 bytes, no NUL. */
  readonly namespace: string;
  /** Where the business's key is. The header `idempotency-key` by default. */
  readonly key?: KeySource<M> | undefined;
  /**
   * Where a key is unique: in the topic that its message was first written to (`'topic'`, the default), so that a refund is not taken for its
   * payment; or wherever it turns up in the namespace. All deduplicators of a namespace must agree.
   */
  readonly scope?: 'topic' | 'namespace' | undefined;
  /** Where a message names whose key it is, if several clients choose keys: one can't take another's. The service that writes the message must set it, not the client. */
  readonly tenant?: KeySource<M> | undefined;
  /**
   * Topics with messages that were first written to another one, for retries say, and which: `{ 'payments.retry': 'payments' }`, or, where a topic
   * holds those of several, the header that tells: `{ failed: { header: 'original-topic' } }`.
   */
  readonly originalTopics?: Readonly<Record<string, OriginalTopic>> | undefined;
  /**
   * Whether keys are also read and written in format 1, without topic and tenant, as the first release stored them. That doubles the store's
   * work. `'auto'`, the default: while the store has such keys. A store of your own is not searched: set `true` if it has some.
   */
  readonly legacyKeys?: boolean | 'auto' | undefined;
  /** What tells a resend from another payload under the same key. `'value'` by default. */
  readonly fingerprint?: FingerprintSource<M> | undefined;
  /** How long a processed key is remembered, at least. Longer than the longest replay you might do (rule D8). 7 days by default. */
  readonly retentionMs?: number | undefined;
  /**
   * A message without a key fails by default. `'use-position'` takes topic, partition and offset as its key: that
   * recognises the same record read twice, but not the same event sent twice.
   */
  readonly onMissingKey?: 'fail' | 'use-position' | undefined;
  /** When another consumer is processing the key: wait for its result (the default), or report `in-progress` at once. */
  readonly onInProgress?: 'wait' | 'report' | undefined;
  /** How long to wait for it before reporting `in-progress`. 30 s by default. */
  readonly waitMs?: number | undefined;
  /** Keep what the handler returns, as JSON, and hand it to duplicates. Off by default: it costs one write more a message. */
  readonly keepResult?: boolean | undefined;
  /** How long the store may take to answer before the message fails. 30 s by default. */
  readonly storeTimeoutMs?: number | undefined;
  /**
   * How long a claim is held after its holder was last heard of. Renewed while the handler runs, however long that takes, so it only ends when the process
   * dies, its host vanishes, or its event loop stands still. 30 s by default. Without effect on PGlite, which ends with its process.
   */
  readonly leaseMs?: number | undefined;
  /** Transaction stores only: store the next offset of each partition in the same transaction, to resume from there. */
  readonly commitOffsets?: boolean | undefined;
  readonly hooks?: DedupHooks | undefined;
  /** Gets a line about what somebody has to know, such as a partition that stands still. Without one Node prints it as a warning. */
  readonly logger?: DedupLogger | undefined;
}

export interface Settings {
  readonly namespace: string;
  readonly key: KeySource;
  readonly scope: KeyScopeOptions;
  readonly legacyKeys: boolean | 'auto';
  readonly fingerprint: FingerprintSource;
  readonly retentionMs: number;
  readonly onMissingKey: 'fail' | 'use-position';
  readonly waitMs: number;
  readonly keepResult: boolean;
  readonly storeTimeoutMs: number;
  readonly leaseMs: number;
  readonly commitOffsets: boolean;
  readonly hooks: DedupHooks;
  readonly logger: DedupLogger | undefined;
}

const dayMs = 86_400_000;
const maxNamespaceBytes = 100;
/** setTimeout's own limit: a longer delay fires at once. */
const maxTimerMs = 2 ** 31 - 1;
/** A century: far above any use, and far below where milliseconds stop being exact. */
const maxRetentionMs = 36_500 * dayMs;

const known: readonly (keyof DeduplicatorOptions<DedupStore>)[] = [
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
  if (logger !== undefined && typeof logger?.warn !== 'function') {
    fail('logger', 'must have the method warn(message); leave it out to have Node print warnings');
  }
  const commitOffsets = flag('commitOffsets', options.commitOffsets);
  if (store.kind === 'lease' && commitOffsets) {
    fail(
      'commitOffsets',
      `needs a store with transactions; the ${store.name} store has none: leave it out, or use Postgres`,
    );
  }
  const { tenant, originalTopics = {} } = options;
  const scope = choice('scope', options.scope, ['topic', 'namespace']);
  checkOriginalTopics(originalTopics);
  if (scope === 'namespace' && options.originalTopics !== undefined && options.onMissingKey !== 'use-position') {
    fail('originalTopics', "has no meaning with scope: 'namespace'; leave one of them out", 'scope');
  }
  const retentionMs = wholeNumber('retentionMs', options.retentionMs, 7 * dayMs, 1000, maxRetentionMs);
  const leaseMs = wholeNumber('leaseMs', options.leaseMs, Math.min(30_000, retentionMs), 100, maxTimerMs);
  if (leaseMs > retentionMs)
    fail('leaseMs', `is ${leaseMs}, longer than retentionMs, ${retentionMs}; make it shorter`, 'retentionMs');
  const onInProgress = choice('onInProgress', options.onInProgress, ['wait', 'report']);
  if (onInProgress === 'report' && given(options.waitMs) !== undefined) {
    fail('waitMs', "has no meaning with onInProgress: 'report'; leave one of them out", 'onInProgress');
  }
  return {
    namespace,
    key: (given(options.key) ?? { header: idempotencyKeyHeader }) as KeySource,
    scope: { scope, tenant: tenant as KeySource | undefined, originalTopics },
    legacyKeys: flagOrAuto('legacyKeys', options.legacyKeys),
    fingerprint: (given(options.fingerprint) ?? 'value') as FingerprintSource,
    retentionMs,
    onMissingKey: choice('onMissingKey', options.onMissingKey, ['fail', 'use-position']),
    waitMs: onInProgress === 'report' ? 0 : wholeNumber('waitMs', options.waitMs, 30_000, 1, maxTimerMs),
    keepResult: flag('keepResult', options.keepResult),
    storeTimeoutMs: wholeNumber('storeTimeoutMs', options.storeTimeoutMs, 30_000, 1, maxTimerMs),
    leaseMs,
    commitOffsets,
    hooks,
    logger,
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
