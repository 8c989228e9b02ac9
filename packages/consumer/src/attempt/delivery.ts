import { leftoverRefusalsIn, type SignalSource } from '@sendonce/foundation';
import type { DedupOutcome } from '../model/deduplicator.ts';
import type { MessageContext } from '../model/handler.ts';
import type { GivenUp } from '../model/handler-host.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import type { AttemptWatch } from '../model/watch.ts';
import type { Partition } from '../partition/partition.ts';

/** One attempt at a message or a batch, as it passes through the pipeline to the handler. A step that changes it passes on a copy. */
export interface Delivery {
  readonly partition: Partition;
  /** The messages in log order; never empty. For `handle` there is exactly one. */
  readonly messages: readonly ConsumerMessage[];
  readonly context: MessageContext;
  /** Set if the client's `onGiveUp` runs in place of the handler. */
  readonly givenUp?: GivenUp;
  /** The offsets of the current batch whose effects are complete even if this attempt fails. Later attempts leave them out. */
  readonly done: Set<bigint>;
  /** The fetched message that is expected to be delivered right after this one. */
  readonly following: ConsumerMessage | undefined;
  /** Whether `following` would start at once if this message ended now. */
  readonly isFollowingDue?: (() => boolean) | undefined;
  /**
   * Set if the message runs in a transaction that it shares with others (`messagesPerTransaction`). The deduplication step then calls this
   * function instead of the deduplicator's `process`. Such a delivery already has a slot of `maxConcurrentHandlers` and a decoded value, so
   * the steps that provide those do nothing.
   */
  readonly runShared:
    | ((handler: (message: ConsumerMessage, claim: object) => unknown) => Promise<DedupOutcome>)
    | undefined;
  /** Set beside `runShared` if the decoder has skipped the message. The attempt then ends in the decoding step. */
  readonly isSkipped?: boolean;
}

/** A step of the pipeline. It returns or resolves once the delivery's messages are handled, and throws or rejects if the attempt fails. */
export type Step = (delivery: Delivery) => unknown;

/** The step that calls the handler with `messages`, inside a claim or a Kafka transaction. */
export type CallWith = (
  delivery: Delivery,
  messages: readonly ConsumerMessage[],
  fields: object,
  interrupter: SignalSource | null,
) => Promise<void>;

/** The errors that are marked as outages, each with the least time in milliseconds to wait before a retry. */
const outages = new WeakMap<object, number>();

/** Marks an error as an outage: a message whose handler throws it waits at least `leastWaitMs`, and uses up no attempt. */
export function markAsOutage(error: object, leastWaitMs: number): void {
  outages.set(error, leastWaitMs);
}

/** Whether the handler has awaited work that another, failed run had started, such as a memoised set-up. Its own event is then not at fault. */
function isOfOtherRun(error: unknown): boolean {
  const isShared = leftoverRefusalsIn(error).some(({ hasFailedOthers }) => hasFailedOthers);
  return isShared && !(error instanceof UnprocessableError);
}

/** Wraps the error of a failed attempt with what the pipeline's steps know about the failure. Application code never sees the wrapper. */
export class AttemptFailure {
  readonly #error: unknown;
  /**
   * The message that failed, or `null` if that is not certain. When a failed batch is bisected, a half that contains this message is known
   * to fail, so it is split further without being run.
   */
  readonly message: ConsumerMessage | null;
  /** Whether a service is unavailable. The message then waits, which does not count as an attempt or reach the failure policy. */
  readonly isOutage: boolean;
  /**
   * Whether the deduplicator's store is unavailable or misconfigured. Other keys would fail too, so even with `holdKeys` the partition
   * waits.
   */
  isStoreFailure = false;
  /** What the decoder has thrown, if `error` is the consumer's own error for that. */
  decoderError: unknown;
  /** How many earlier attempts of the message have ended in a crash. */
  crashes = 0;
  /** What the `onAttempt` hook returned for the attempt. The failure policy runs inside that object's `runPolicy`. */
  watch: AttemptWatch | undefined;

  constructor(error: unknown, message: ConsumerMessage | null = null, isOutage = false) {
    this.#error = error;
    this.message = message;
    this.isOutage = isOutage || outages.has(error as object) || isOfOtherRun(error);
  }

  static outage(error: unknown, message: ConsumerMessage): AttemptFailure {
    return new AttemptFailure(error, message, true);
  }

  /** Wraps whatever a step has thrown, unless it is already wrapped. The test avoids `instanceof`, which throws for some proxies. */
  static of(thrown: unknown): AttemptFailure {
    return typeof thrown === 'object' && thrown !== null && #error in thrown ? thrown : new AttemptFailure(thrown);
  }

  /** How long the unavailable service has asked its clients to wait; 0 if it has not. */
  get leastWaitMs(): number {
    return outages.get(this.#error as object) ?? 0;
  }

  get error(): unknown {
    return this.#error;
  }
}
