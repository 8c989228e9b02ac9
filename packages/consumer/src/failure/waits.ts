import type { Runtime } from '@sendonce/kafka-protocol/common';
import type { Failure, FailureAction, FailurePolicy } from '../model/failure-policy.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { backoffMs } from '../time/backoff.ts';

/** Why a message is waiting, and how often it has had to. */
interface Wait {
  readonly error: unknown;
  readonly count: number;
  /** The last attempt that had to wait. */
  readonly attempt: number;
}

/** Short, so that consumption resumes soon after an outage. */
const longestWaitMs = 5_000;

/**
 * Tracks messages that wait because of an outage, such as an unavailable database. A wait does not
 * count as an attempt and never reaches the failure policy.
 */
export class Waits {
  readonly #runtime: Runtime;
  readonly #waits = new WeakMap<ConsumerMessage, Wait>();

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  add(message: ConsumerMessage, error: unknown, attempt: number): void {
    this.#waits.set(message, { error, count: this.#countOf(message) + 1, attempt });
  }

  /** The attempt number, not counting waits. */
  triesOf(message: ConsumerMessage, attempt: number): number {
    return attempt - this.#countOf(message);
  }

  /**
   * If a batch's first message has just had to wait, the batch is bisected down to that message
   * without calling the handler.
   * @throws the error that the message is waiting on.
   */
  passOn(first: ConsumerMessage, attempt: number): void {
    const wait = this.#waits.get(first);
    if (wait !== undefined && wait.attempt === attempt) throw wait.error;
  }

  /** The number of the attempt that is about to start; `null` if {@link passOn} will throw instead. */
  nextTry(first: ConsumerMessage, attempt: number): number | null {
    return this.#waits.get(first)?.attempt === attempt ? null : this.triesOf(first, attempt);
  }

  judge(failure: Failure, onFailure: FailurePolicy<FailureAction>): FailureAction | Promise<FailureAction> {
    const { message, error, attempt } = failure;
    const wait = this.#waits.get(message);
    if (wait === undefined) return onFailure(failure);
    if (wait.error !== error) return onFailure({ ...failure, attempt: this.triesOf(message, attempt) });
    return { outcome: 'retry', afterMs: backoffMs(wait.count, longestWaitMs, this.#runtime) };
  }

  #countOf(message: ConsumerMessage): number {
    return this.#waits.get(message)?.count ?? 0;
  }
}
