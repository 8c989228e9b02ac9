import type { ConsumerMessage } from './message.ts';

/** One attempt to handle a message or a batch, including its deduplication or transaction. */
export interface AttemptInfo {
  /** From one partition, in order. A message is the same object in each of its in-place retries. Do not modify them. */
  readonly messages: readonly ConsumerMessage[];
  /** Whether the handler is `handleBatch`. */
  readonly isBatch: boolean;
  /** As `context.attempt`. The halves of a failed batch repeat its number. */
  readonly attempt: number;
}

/** Returned by `onAttempt` to follow one attempt. Wrapped work runs exactly once, whatever the wrapper does, and does not throw. */
export interface AttemptWatch {
  /** Wraps the attempt, for example in an async context: `run: (work) => storage.run(span, work)`. */
  run?(work: () => void): void;
  /** Called once. `failure` is `null` if the attempt succeeded. */
  onEnded?(failure: { readonly error: unknown } | null): void;
  /** After a failed attempt, wraps each call of the failure policy for one of its messages, and so the write to a retry or dead-letter topic. */
  runPolicy?(work: () => void, message: ConsumerMessage): void;
}
