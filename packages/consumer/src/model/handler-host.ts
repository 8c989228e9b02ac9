import type { RunningItems } from '@sendonce/kafka-protocol/common';
import type { ReadPosition } from './deduplicator.ts';
import type { ConsumerMessage } from './message.ts';

/** The consumer's side of one attempt, for the client. Not public. */
export interface HandlerHost {
  /** As they were fetched, whatever the handler does to its copies. */
  readonly messages: readonly ConsumerMessage[];
  /** Identifies the first message: the same object in all runs of its handler, until a seek or revocation. */
  readonly fetched: object;
  /** As the failure policy counts. Conflicts and waits run a handler again within one attempt. */
  readonly attempt: number;
  readonly position: ReadPosition;
  /** Aborted when the consumer has stopped waiting for the partition's handlers. */
  readonly abandoned: AbortSignal;
  /** Of the retry topics; 0 without any. */
  readonly longestDelayMs: number;
  /** For `health()`: the partition's external calls that have not ended. */
  readonly running: RunningItems<{ readonly description: string }>;
  /** If the handler fails with this error, its message waits with back-off, for at least `leastWaitMs`, and uses no attempt. */
  markAsOutage(error: object, leastWaitMs: number): void;
}

/** Runs the application's `handle` or `handleBatch` in the consumer's stead, and may extend its context. */
export type RunHandler = <Given, Context extends object>(
  handler: (given: Given, context: Context) => unknown,
  given: Given,
  context: Context,
  host: HandlerHost,
) => unknown;
