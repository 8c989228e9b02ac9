import { ConflictError, InProgressError } from './errors.ts';
import type { MessageSource } from './message.ts';

/** What the store recorded when a key was first processed. */
export interface FirstRun {
  /** When the key was processed, by the store's clock. */
  readonly processedAt: Date;
  /** The position of the message that was processed. */
  readonly source: MessageSource;
  /** The note that the `onMessage` hook gave the processed message (`MessageWatch.note`), or `null`. */
  readonly note: string | null;
  /** The handler's result, when `keepResult` was on and it returned one; else `undefined`. */
  readonly result: unknown;
}

/**
 * Why a message failed: the handler threw (`handler`), its key is missing or unusable (`message`),
 * the options do not fit the input (`config`), the store is unavailable (`store`), or the lease
 * expired before the handler finished (`lease-lost`).
 */
export type FailureReason = 'handler' | 'message' | 'config' | 'store' | 'lease-lost';

/** The handler ran, and its effect is recorded under the key. */
export interface Processed<R = unknown> {
  readonly status: 'processed';
  readonly key: Buffer;
  readonly result: R;
  /** The number of this attempt at the key, starting at 1. Only attempts that the store knows of are counted. */
  readonly attempt: number;
}

/** The key was processed before; the handler did not run. */
export interface Duplicate {
  readonly status: 'duplicate';
  readonly key: Buffer;
  readonly first: FirstRun;
}

/**
 * The key was already processed for a different event. The handler did not run, so this message
 * has had no effect.
 */
export interface Conflict {
  readonly status: 'conflict';
  readonly key: Buffer;
  readonly first: FirstRun;
  readonly error: ConflictError;
}

/** Another consumer holds the key, or an earlier message of the batch is not done. The handler did not run. */
export interface InProgress {
  readonly status: 'in-progress';
  readonly key: Buffer;
  readonly error: InProgressError;
  /** Set if the message only waits for an earlier one of its batch. Submit it again when that one is done or given up. */
  readonly isHeldBack?: true;
}

// See rule D7 (a failed handler leaves no idempotency key, and its error is passed on).
/** The message was not processed, and its key is not marked as done. If the handler threw, `error` is that same error. */
export interface Failed {
  readonly status: 'failed';
  /** The event's idempotency key, or `null` if it could not be read. */
  readonly key: Buffer | null;
  readonly reason: FailureReason;
  readonly error: unknown;
}

// See rule D2 (which outcomes allow an offset commit).
/** The result of processing one message. */
export type Outcome<R = unknown> = Processed<R> | Duplicate | Conflict | InProgress | Failed;

/** The outcomes after which a message's offset may be committed without losing it. */
export type Committable<R = unknown> = Processed<R> | Duplicate;

/**
 * The outcomes in which the message was not processed. Committing its offset would drop the message, so the caller must decide whether to
 * retry or to skip it.
 */
export type Uncommittable = Conflict | InProgress | Failed;

// See rule D2 (which outcomes allow an offset commit).
/** Whether the message's offset may be committed: its effect was done, now or before. */
export function isCommittable<R>(outcome: Outcome<R>): outcome is Committable<R> {
  return outcome.status === 'processed' || outcome.status === 'duplicate';
}

/**
 * Whether this is a poison message, for which redelivery cannot help: its key conflicts with
 * another payload, or is missing or unusable. Send it to a dead-letter topic. Other uncommittable
 * outcomes may succeed on a retry.
 */
export function isUnprocessable(outcome: Outcome): outcome is Conflict | Failed {
  return outcome.status === 'conflict' || (outcome.status === 'failed' && outcome.reason === 'message');
}

/**
 * Returns the outcome if it is committable, and otherwise throws its `error`. If the handler threw, that is the handler's error, unchanged.
 */
export function committable<R>(outcome: Outcome<R>): Committable<R> {
  if (isCommittable(outcome)) return outcome;
  throw outcome.error;
}

export function conflict(key: Buffer, first: FirstRun, what: string, remedy: string): Conflict {
  const { topic, partition, offset } = first.source;
  const position = topic === null ? '' : ` (${topic}-${partition ?? '?'}, offset ${offset ?? '?'})`;
  const error = new ConflictError(`a message with ${what} was already processed${position}; ${remedy}`);
  return { status: 'conflict', key, first, error };
}

export function inProgress(key: Buffer): InProgress {
  const error = new InProgressError('another consumer is processing the same key; redeliver the message later');
  return { status: 'in-progress', key, error };
}
