import type { ConsumerMessage } from '@sendonce/consumer';
import type { TopicPartition } from '@sendonce/consumer-dedup';

/** The consumer's side of one attempt, which it passes as a third argument to a handler that {@link takingCallHost} has marked. */
export interface CallHost {
  /** Aborted when the consumer has stopped waiting for the partition's handlers. */
  readonly abandoned: AbortSignal;
  /** As it was fetched, whatever the handler does to its copy. */
  readonly message: ConsumerMessage;
  readonly position: TopicPartition;
  /** For `health()`: the partition's calls that have not ended. */
  readonly running: Set<{ readonly description: string }>;
  /** If the handler fails with this error, its message waits with back-off and uses no attempt. */
  markAsOutage(error: object): void;
}

export function takingCallHost<Handler extends object>(handler: Handler): Handler {
  return Object.assign(handler, { [Symbol.for('@sendonce/consumer/takesCallHost')]: true });
}
