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
  /** Why the message failed, or `null` unless `status` is `failed`. */
  readonly reason: FailureReason | null;
  /** Why the message was not processed; `null` for `processed` and `duplicate`. */
  readonly error: unknown;
  /** The record of the run that first processed the key, or `null` unless `status` is `duplicate` or `conflict`. */
  readonly first: FirstRun | null;
  /** The time from the call of `process` or `processBatch` to the outcome. All messages of a batch report the same duration. */
  readonly durationMs: number;
}

/** Returned by `onMessage` to follow one message. */
export interface MessageWatch {
  /**
   * Text that is stored with the key if this message processes it, and returned with each later duplicate as `first.note`. It is meant for
   * a trace context such as `traceparent`. A note must be printable ASCII of at most 256 characters, or it is dropped. The property is read
   * once, before the claim.
   */
  readonly note?: string | undefined;
  /**
   * Wraps the processing of a single message, for example in an async context: `run: (work) =>
   * storage.run(span, work)`. Called once; `work` does not throw. Not called for a batch of several
   * messages.
   */
  run?(work: () => void): void;
  /** Called with the message's outcome just before `process` or `processBatch` resolves, and before `DedupHooks.onOutcome`. */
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
  /** The request's error, or `null` if the request succeeded. */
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
 * When a handler finished, the store no longer had its claims. The store was flushed or lost data, or its retention is shorter than the
 * handler's run time. No other consumer held the keys, so the deduplicator marked them as done anyway.
 */
export interface ClaimsForgottenEvent {
  readonly namespace: string;
  readonly keys: readonly Buffer[];
}

/**
 * Emitted with a lease store when a batch handler throws without having marked any of its messages as done. The messages are then retried
 * one at a time, so each effect that the handler had already finished happens once more.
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
  /** The minimum time until the message is redelivered. */
  readonly retryInMs: number;
}

/**
 * Callbacks that observe a deduplicator. They are called synchronously, in event order. Their errors are ignored, so a failing hook never
 * fails a message.
 */
export interface DedupHooks {
  /**
   * Called for each message passed to `process` or `processBatch`, in the caller's async context,
   * before it is processed.
   */
  onMessage?: ((message: ConsumedMessage, source: MessageSource) => MessageWatch | undefined) | undefined;
  /** Called when a message's outcome is known. */
  onOutcome?: ((event: OutcomeEvent) => void) | undefined;
  /** Called when a request to the store has completed or failed. */
  onStoreOperation?: ((event: StoreOperationEvent) => void) | undefined;
  /** Called when a claim takes over a key whose lease has expired. */
  onLeaseTakeover?: ((event: LeaseTakeoverEvent) => void) | undefined;
  /** Called when a lease expires while its handler is running. */
  onLeaseLost?: ((event: LeaseLostEvent) => void) | undefined;
  /** Called when a handler has finished and the store turns out to have lost its claims. */
  onClaimsForgotten?: ((event: ClaimsForgottenEvent) => void) | undefined;
  /** Called when a batch has failed with a lease store, and its messages are retried one at a time. */
  onBatchRepeated?: ((event: BatchRepeatedEvent) => void) | undefined;
  /** Called when the database has aborted a transaction, and the handler will run again in a new one. */
  onTransactionRetry?: ((event: TransactionRetryEvent) => void) | undefined;
  /** Called each time a message fails in a KafkaJS adapter and blocks its partition. */
  onPartitionBlocked?: ((event: PartitionBlockedEvent) => void) | undefined;
  /**
   * Wraps store requests that belong to no message, such as opening the store or removing expired keys, for example to keep them out of a
   * message's trace. The hook must call `start` before it returns, and the request runs in the async context of that call.
   */
  aroundUpkeep?: ((start: () => void) => void) | undefined;
  /**
   * As `aroundUpkeep`, for requests that serve several messages: checkpoints, call records, shared Redis scripts, and the claim and commit of
   * a shared transaction. That claim also takes the connection which the handlers then use.
   */
  aroundSharedRequest?: ((start: () => void) => void) | undefined;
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
  'aroundSharedRequest',
] as const satisfies readonly (keyof DedupHooks)[];

/**
 * Calls a hook if it is set, and ignores its errors. `event` is a function, so that no event object is built for a hook that is not set.
 */
export function callHook<E>(
  hooks: DedupHooks | MessageWatch,
  hook: ((event: E) => void) | undefined,
  event: () => E,
): void {
  if (hook !== undefined) guarded(() => hook.call(hooks, event()));
}

/** Runs one store request and reports it to the `onStoreOperation` hook. `request` must fail by rejecting, not by throwing. */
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

/** Runs a store request that belongs to no message inside the `aroundUpkeep` hook. */
export function asUpkeep<T>({ hooks }: { readonly hooks: DedupHooks }, request: () => T): T {
  return runWrapped((start) => hooks.aroundUpkeep?.(start), request);
}

/** Runs a store request that serves several messages inside the `aroundSharedRequest` hook. */
export function asShared<T>({ hooks }: { readonly hooks: DedupHooks }, request: () => T): T {
  return runWrapped((start) => hooks.aroundSharedRequest?.(start), request);
}

/** Calls the `onMessage` hook for each message and returns the results, or `null` if that hook is not set. */
export function watchMessages(
  hooks: DedupHooks,
  messages: readonly ConsumedMessage[],
  sourceAt: (index: number) => MessageSource,
): readonly (MessageWatch | undefined)[] | null {
  if (hooks.onMessage === undefined) return null;
  return messages.map((message, index) => guarded(() => hooks.onMessage!(message, sourceAt(index))) ?? undefined);
}

const notePattern = /^[\x20-\x7e]{1,256}$/;

/** Returns the note that the `onMessage` hook gave, or `null` if there is none or it is not 1 to 256 printable ASCII characters. */
export function noteOf(watch: MessageWatch | undefined): string | null {
  const note: unknown = guarded(() => watch?.note);
  return typeof note === 'string' && notePattern.test(note) ? note : null;
}

/** Runs `work` inside the `run` wrapper that the `onMessage` hook returned, if any. `work` runs exactly once, whatever the wrapper does. */
export function runWatched<T>(watch: MessageWatch | undefined, work: () => Promise<T>): Promise<T> {
  return watch === undefined ? work() : runWrapped((start) => watch.run?.(start), work);
}
