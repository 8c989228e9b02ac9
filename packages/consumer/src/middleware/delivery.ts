import type { DedupOutcome } from '../model/deduplicator.ts';
import type { MessageContext } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { AttemptWatch } from '../model/watch.ts';
import type { Partition } from '../partition/partition.ts';

/** One attempt on its way to the handler. A middleware that changes it passes on a copy. */
export interface Delivery {
  readonly partition: Partition;
  /** In log order, and never empty. For `handle`, a batch of one. */
  readonly messages: readonly ConsumerMessage[];
  /** The first message itself, where `messages` are a deduplicator's copies. */
  readonly fetched?: ConsumerMessage | undefined;
  readonly context: MessageContext;
  /** The offsets of the current batch whose effects are complete even if this attempt fails. Later attempts leave them out. */
  readonly done: Set<bigint>;
  /** The fetched message that is expected to be delivered right after this one. */
  readonly following: ConsumerMessage | undefined;
  /** Replaces the deduplicator's `process` in a shared transaction, which has a handler slot and has decoded the value. */
  readonly runShared:
    | ((handler: (message: ConsumerMessage, claim: object) => unknown) => Promise<DedupOutcome>)
    | undefined;
}

/** Returns, or resolves, once the messages are handled. */
export type Step = (delivery: Delivery) => unknown;

const outages = new WeakMap<object, number>();

/** A handler that fails with this error has met an outage. */
export function markAsOutage(error: object, leastWaitMs: number): void {
  outages.set(error, leastWaitMs);
}

/** Thrown by a step that knows more about a failure than its error. It never reaches application code. */
export class AttemptFailure {
  readonly #error: unknown;
  /** The message that failed, if that is certain. Its batch is bisected without attempting it again. */
  readonly message: ConsumerMessage | null;
  /** A service is unavailable. The message waits, which is not an attempt and does not reach the failure policy. */
  readonly isOutage: boolean;
  /** The watch of the attempt, inside which the failure policy runs. */
  watch: AttemptWatch | undefined;

  constructor(error: unknown, message: ConsumerMessage | null = null, isOutage = false) {
    this.#error = error;
    this.message = message;
    this.isOutage = isOutage || outages.has(error as object);
  }

  static outage(error: unknown, message: ConsumerMessage): AttemptFailure {
    return new AttemptFailure(error, message, true);
  }

  /** For whatever a step has thrown. `instanceof` would itself throw for some proxies. */
  static of(thrown: unknown): AttemptFailure {
    return typeof thrown === 'object' && thrown !== null && #error in thrown ? thrown : new AttemptFailure(thrown);
  }

  /** What the unavailable service has asked for. */
  get leastWaitMs(): number {
    return outages.get(this.#error as object) ?? 0;
  }

  get error(): unknown {
    return this.#error;
  }
}
