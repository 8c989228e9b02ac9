import { guarded, runWrapped } from '@sendonce/kafka-protocol/common';
import type { ConsumedMessage, MessageSource } from './message.ts';
import type { FailureReason, FirstRun, Outcome, Uncommittable } from './outcome.ts';

/**
 * Emitted once for each message passed to `process` or `processBatch`, when its outcome is known.
 */
export interface OutcomeEvent {
  readonly namespace: string;
  readonly store: string;
  readonly source: MessageSource;
  readonly status: Outcome['status'];
  readonly key: Buffer | null;
  /** For `failed` only. */
  readonly reason: FailureReason | null;
  /** Why the message was not processed; `null` for `processed` and `duplicate`. */
  readonly error: unknown;
  /** For `duplicate` and `conflict`: the run that came first. */
  readonly first: FirstRun | null;
  /** From the call to the outcome; messages of one batch share it. */
  readonly durationMs: number;
}

/** Returned by `onMessage` to follow one message. */
export interface MessageWatch {
  /**
   * Stored with the claim if this message processes its key, and returned with each duplicate as
   * `first.note`. Meant for a trace context such as `traceparent`. Printable ASCII, at most 256
   * characters; anything else is dropped. Read once, before the claim.
   */
  readonly note?: string | undefined;
  /**
   * Wraps the processing of a single message, for example in an async context: `run: (work) =>
   * storage.run(span, work)`. Called once; `work` does not throw. Not called for a batch of several
   * messages.
   */
  run?(work: () => void): void;
  /** Called just before the call resolves, and before `DedupHooks.onOutcome`. */
  onOutcome?: ((event: OutcomeEvent) => void) | undefined;
}

/** A store operation. `transaction` covers claim, handler and commit. */
export type StoreOperation = 'claim' | 'renew' | 'complete' | 'release' | 'transaction' | 'maintain';

/** Emitted once for each store request, when it has completed or failed. */
export interface StoreOperationEvent {
  readonly namespace: string;
  readonly store: string;
  readonly operation: StoreOperation;
  readonly keys: number;
  readonly durationMs: number;
  /** `null` when it succeeded. */
  readonly error: unknown;
}

/**
 * A claim took over a key whose lease had expired: its holder crashed, was disconnected or is slow.
 */
export interface LeaseTakeoverEvent {
  readonly namespace: string;
  readonly key: Buffer;
  readonly fence: number;
  readonly attempt: number;
}

/**
 * A lease expired while its handler was running. With a lease store, the handler's `signal` has
 * been aborted; with a transaction store, nothing was committed.
 */
export interface LeaseLostEvent {
  readonly namespace: string;
  readonly keys: readonly Buffer[];
}

/**
 * The store lost claims whose handler had finished: it was flushed, lost data, or its retention is
 * shorter than the handler's run time. The keys are still marked as done, since no other consumer
 * holds them.
 */
export interface ClaimsForgottenEvent {
  readonly namespace: string;
  readonly keys: readonly Buffer[];
}

/**
 * With a lease store, the handler of several messages threw and had marked none as done. They are tried again one at a time, so each effect
 * that it had finished happens once more.
 */
export interface BatchRepeatedEvent {
  readonly namespace: string;
  readonly keys: readonly Buffer[];
  readonly error: unknown;
}

/**
 * The database aborted a transaction with a retriable error. The handler runs again in a new one.
 */
export interface TransactionRetryEvent {
  readonly namespace: string;
  readonly attempt: number;
  readonly error: unknown;
}

/** A message blocks its partition in a KafkaJS adapter. Emitted for each failed delivery. */
export interface PartitionBlockedEvent {
  readonly namespace: string;
  readonly source: MessageSource;
  /** `conflict`, `in-progress` or `failed`. */
  readonly status: Uncommittable['status'];
  readonly error: unknown;
  /** The number of failed deliveries of this message so far. */
  readonly deliveries: number;
  /** The minimum time until it is redelivered. */
  readonly retryInMs: number;
}

/**
 * Called synchronously, in event order. Their errors are ignored: a failing hook never fails
 * processing.
 */
export interface DedupHooks {
  /**
   * Called for each message passed to `process` or `processBatch`, in the caller's async context,
   * before it is processed.
   */
  onMessage?: ((message: ConsumedMessage, source: MessageSource) => MessageWatch | undefined) | undefined;
  /** A message's outcome is known. */
  onOutcome?: ((event: OutcomeEvent) => void) | undefined;
  /** A store request ended. */
  onStoreOperation?: ((event: StoreOperationEvent) => void) | undefined;
  /** A claim took over an expired lease. */
  onLeaseTakeover?: ((event: LeaseTakeoverEvent) => void) | undefined;
  /** A lease expired during its handler. */
  onLeaseLost?: ((event: LeaseLostEvent) => void) | undefined;
  /** Claims were missing when their handler finished. */
  onClaimsForgotten?: ((event: ClaimsForgottenEvent) => void) | undefined;
  /** A failed batch is retried message by message. */
  onBatchRepeated?: ((event: BatchRepeatedEvent) => void) | undefined;
  /** The handler runs again in a new database transaction. */
  onTransactionRetry?: ((event: TransactionRetryEvent) => void) | undefined;
  /** A KafkaJS adapter cannot pass a message. */
  onPartitionBlocked?: ((event: PartitionBlockedEvent) => void) | undefined;
  /** Must call `start` before it returns. A request to the store that belongs to no message runs in the context of that call. */
  aroundUpkeep?: ((start: () => void) => void) | undefined;
}

export const hookNames = [
  'onMessage',
  'onOutcome',
  'onStoreOperation',
  'onLeaseTakeover',
  'onLeaseLost',
  'onClaimsForgotten',
  'onBatchRepeated',
  'onTransactionRetry',
  'onPartitionBlocked',
  'aroundUpkeep',
] as const satisfies readonly (keyof DedupHooks)[];

/** Calls one hook, if there is one. The event is built only when it is. */
export function callHook<E>(
  hooks: DedupHooks | MessageWatch,
  hook: ((event: E) => void) | undefined,
  event: () => E,
): void {
  if (hook !== undefined) guarded(() => hook.call(hooks, event()));
}

/** Makes one request to a store and reports it. `request` must reject, not throw. */
export function observed<T>(
  { namespace, hooks }: { readonly namespace: string; readonly hooks: DedupHooks },
  store: string,
  operation: StoreOperation,
  keys: number,
  request: () => Promise<T>,
): Promise<T> {
  if (hooks.onStoreOperation === undefined) return request();
  const startMs = performance.now();
  const report = (error: unknown): void =>
    callHook(hooks, hooks.onStoreOperation, () => ({
      namespace,
      store,
      operation,
      keys,
      durationMs: performance.now() - startMs,
      error,
    }));
  const response = request();
  response.then(() => report(null), report);
  return response;
}

export function asUpkeep<T>({ hooks }: { readonly hooks: DedupHooks }, request: () => T): T {
  return runWrapped((start) => hooks.aroundUpkeep?.(start), request);
}

/** Calls `onMessage` for each message and returns its results; `null` without that hook. */
export function watchMessages(
  hooks: DedupHooks,
  messages: readonly ConsumedMessage[],
  sourceAt: (index: number) => MessageSource,
): readonly (MessageWatch | undefined)[] | null {
  if (hooks.onMessage === undefined) return null;
  return messages.map((message, index) => guarded(() => hooks.onMessage!(message, sourceAt(index))) ?? undefined);
}

const notePattern = /^[\x20-\x7e]{1,256}$/;

/** A watch's note, if every store can keep it. */
export function noteOf(watch: MessageWatch | undefined): string | null {
  const note: unknown = guarded(() => watch?.note);
  return typeof note === 'string' && notePattern.test(note) ? note : null;
}

/** Runs the work inside the watch's `run`. The work runs exactly once, whatever the hook does. */
export function runWatched<T>(watch: MessageWatch | undefined, work: () => Promise<T>): Promise<T> {
  return watch === undefined ? work() : runWrapped((start) => watch.run?.(start), work);
}
