import type { ConsumerMessage } from './message.ts';

/** One attempt to handle a message or a batch, including its deduplication or transaction. */
export interface AttemptInfo {
  /** The messages, from one partition and in order. Do not modify them. A message is the same object in each of its in-place retries. */
  readonly messages: readonly ConsumerMessage[];
  /** Whether the handler is `handleBatch`. */
  readonly isBatch: boolean;
  /** The attempt's number, as in `context.attempt`. When a failed batch is bisected, its halves get the same number as the batch. */
  readonly attempt: number;
  /** Set if the client's `onGiveUp` runs in place of the handler. `attempt` is then the number of the handler's last attempt. */
  readonly isGiveUp?: true;
}

/**
 * What the `onAttempt` hook returns to follow one attempt. The `work` that its methods wrap never throws, and runs exactly once, even if
 * the method does not call it or calls it twice.
 */
export interface AttemptWatch {
  /** Wraps the attempt, for example in an async context: `run: (work) => storage.run(span, work)`. */
  run?(work: () => void): void;
  /** Called once, when the attempt has ended. `failure` is `null` if the attempt succeeded. */
  onEnded?(failure: { readonly error: unknown } | null): void;
  /** Wraps each call of the failure policy for a message of this attempt, and so also the write to a retry or dead-letter topic. */
  runPolicy?(work: () => void, message: ConsumerMessage): void;
  /** Log lines about a message's failure in this attempt are emitted in the async context in which this method calls `work`. */
  runReports?(work: () => void, message: ConsumerMessage): void;
}
