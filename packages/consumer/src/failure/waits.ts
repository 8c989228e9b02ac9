import type { Runtime } from '@sendonce/producer-core/transport';
import type { Failure, FailurePolicy, Verdict } from '../model/failure-policy.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { backoffMs } from '../time/backoff.ts';

/** Why a message has to wait, and how often that was so. */
interface Wait {
  readonly error: unknown;
  readonly count: number;
  /** The attempt that came to nothing last. */
  readonly attempt: number;
}

/** What is back should soon be used again. */
const longestWaitMs = 5_000;

/**
 * Messages that wait for something which is no fault of theirs, nor of their handler: a database that is away, say. That counts as no try, and is
 * nothing that a failure policy may decide.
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

  /** Which try of its handler the `attempt` is. */
  triesOf(message: ConsumerMessage, attempt: number): number {
    return attempt - this.#countOf(message);
  }

  /**
   * A batch whose first message had to wait just now is halved down to that one, which then waits by itself: nothing is tried on the way.
   * @throws what it waits for.
   */
  passOn(first: ConsumerMessage, attempt: number): void {
    const wait = this.#waits.get(first);
    if (wait !== undefined && wait.attempt === attempt) throw wait.error;
  }

  judge(failure: Failure, onFailure: FailurePolicy): Verdict | Promise<Verdict> {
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
