import { SendonceError } from '@sendonce/kafka-protocol/common';
import { readAction } from '../failure/read-action.ts';
import { loggedReasonOf } from '../failure/reason.ts';
import { isUnknownCommit, isUnknownCommitOfConsumer } from '../failure/unknown-commit.ts';
import { AttemptFailure, type Delivery } from '../middleware/delivery.ts';
import { DeliveryContext } from '../middleware/delivery-context.ts';
import type { Pipeline } from '../middleware/pipeline.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { printed } from '../model/thrown.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import { sourceOf } from '../observe/error-sources.ts';
import { textOf } from '../observe/error-text.ts';
import type { Observer } from '../observe/observer.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { UnhandledMessages } from '../observe/unhandled-messages.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Partition } from '../partition/partition.ts';
import type { Pass } from '../partition/pass.ts';
import type { Skips } from '../partition/skips.ts';
import { backoffMs, retryBackoff } from '../time/backoff.ts';

interface Dependencies {
  readonly options: ResolvedOptions;
  readonly pipeline: Pipeline;
  readonly observer: Observer;
  readonly errors: OngoingErrors;
  readonly unhandled: UnhandledMessages;
  readonly skips: Skips;
}

/** Holds a failed message's key instead of its partition, until the retry may start. Resolves with false after a seek or revocation. */
export type KeyWait = (waitMs: number, error: SendonceError) => Promise<boolean>;

/** A failure policy that takes longer is reported. */
const slowPolicyMs = 5_000;
/** Short, so that consumption resumes soon after an outage. */
const longestWaitMs = 5_000;

/**
 * Applies the failure policy to a failed message until it has an outcome, and reports it meanwhile
 * (rules H1, H3).
 */
export class FailureHandler {
  readonly #partition: Partition;
  readonly #firstAttempt: Delivery;
  readonly #deps: Dependencies;
  /** The offsets of the failing messages that block the partition. */
  readonly #blocking = new Set<bigint>();

  constructor(firstAttempt: Delivery, deps: Dependencies) {
    this.#partition = firstAttempt.partition;
    this.#firstAttempt = firstAttempt;
    this.#deps = deps;
  }

  /**
   * Retries a message until it has an outcome. `thrown` is from its first attempt, and `pass` is the one in which it was read. Resolves with
   * false if a seek or revocation made the outcome irrelevant.
   */
  async settle(message: ConsumerMessage, thrown: unknown, pass: Pass, keyWait?: KeyWait): Promise<boolean> {
    const failure = AttemptFailure.of(thrown);
    // An error after a revocation or seek is not a failure: the handler was signalled to stop.
    if (this.#isInterrupted(pass, failure.error)) return false;
    if (keyWait === undefined) this.#blocking.add(message.offset);
    const isSettled = await this.#settle(message, failure, pass, keyWait);
    // A seek resolves the error. A revocation does not: it passes to the next owner.
    this.#unblock(message, isSettled || this.#partition.isActive);
    return isSettled;
  }

  #unblock({ offset }: ConsumerMessage, isOver: boolean): void {
    if (this.#blocking.delete(offset) && this.#blocking.size === 0 && isOver) this.recovered();
  }

  /** Reports that the partition is blocked, and backs off. False if `pass` is cancelled. */
  async block(
    what: string,
    code: string,
    cause: unknown,
    failures: number,
    pass: Pass,
    offset?: bigint,
  ): Promise<boolean> {
    if (pass.isCancelled) return false;
    this.#failed(what, code, cause, offset);
    return this.#pause(backoffMs(failures, retryBackoff.longestMs, this.#deps.options.runtime), pass);
  }

  /** Whether a transaction may have committed this partition's offset. A transaction that has none of its offsets is the handler's own matter. */
  isOutcomeUnknown(error: unknown): boolean {
    if (this.#deps.options.transactions !== undefined) return isUnknownCommitOfConsumer(error);
    return this.#partition.commits.isInTransactions === true && isUnknownCommit(error);
  }

  recovered(): void {
    this.#deps.errors.ended(sourceOf(this.#partition));
  }

  async #settle(message: ConsumerMessage, first: AttemptFailure, pass: Pass, keyWait?: KeyWait): Promise<boolean> {
    const { options, pipeline, observer, unhandled, skips } = this.#deps;
    const { topic, partition, offset } = message;
    const deliveryAt = (attempt: number): Delivery => ({
      ...this.#firstAttempt,
      messages: [message],
      context: new DeliveryContext(this.#partition, attempt),
    });
    let failure = first;
    for (let failures = first.crashes + 1, waits = 0; ; failures++) {
      const isSkipped = skips.has(this.#partition, message);
      if (isSkipped) failure = new AttemptFailure(skippedError(failure.error));
      const { error, isOutage } = failure;
      // Events count waits too. The handler and the policy do not.
      const attempt = this.#partition.triesBefore + failures;
      if (this.isOutcomeUnknown(error)) {
        // A retry could duplicate the effect. The group's offset shows whether the transaction
        // committed.
        this.#partition.resetToCommitted();
        return false;
      }
      const reason = await loggedReasonOf(error, options.onFailure.redact);
      if (pass.isCancelled) return false;
      const result = isOutage
        ? {
            returned: {
              outcome: 'retry',
              afterMs: failure.leastWaitMs + backoffMs(++waits, longestWaitMs, options.runtime),
            },
          }
        : await this.#runPolicy(deliveryAt(attempt - waits), failure, reason, pass);
      if (result === null) return false;
      const valid = readAction(result.returned);
      const decided = valid ?? { outcome: 'retry' };
      // The policy dead-letters a skipped message if it can.
      const action = isSkipped && decided.outcome === 'retry' ? ({ outcome: 'skipped' } as const) : decided;
      if (action.outcome !== 'retry') {
        // A message that was moved during a revocation still counts, and need not be moved again.
        if (!pass.isCounted) return false;
        this.#partition.commits.checkpoint?.interrupt();
        if (action.outcome === 'delayed') {
          const retryInMs = action.afterMs;
          observer.event({ type: 'message-failed', topic, partition, offset, attempt, retryInMs, error });
          return true;
        }
        const isDropped = action.outcome === 'skipped';
        const type = isDropped ? 'message-skipped' : 'message-parked';
        observer.event({ type, topic, partition, offset, attempts: attempt, error });
        unhandled.report(message, isDropped ? 'skipped' : 'dead-lettered', error, reason);
        return true;
      }
      if (pass.isCancelled) return false;
      const { retryBackoffMs, retryBackoffMaxMs = retryBackoff.longestMs } = action;
      const retryInMs = action.afterMs ?? backoffMs(failures, retryBackoffMaxMs, options.runtime, retryBackoffMs);
      observer.event({ type: 'message-failed', topic, partition, offset, attempt, retryInMs, error });
      const what = `The message at offset ${offset} failed: ${reason}`;
      const [text, code] =
        valid === null
          ? [`${what}. ${invalidActionText(result.returned)}`, 'INVALID_VERDICT']
          : [what, 'MESSAGE_FAILED'];
      // Without a timer, a handler that keeps failing would starve the event loop.
      const waitMs = retryInMs || 1;
      if (keyWait === undefined || failure.isOfStore) {
        this.#failed(text, code, error, offset);
        if (!(await this.#pause(waitMs, pass, message))) return false;
      } else {
        this.#unblock(message, true);
        if (!(await keyWait(waitMs, new SendonceError(text, { code, cause: error })))) return false;
      }
      if (skips.has(this.#partition, message)) {
        // No attempt has been made since the last failure.
        failures--;
        continue;
      }
      try {
        await pipeline.run(deliveryAt(attempt - waits + 1));
        return true;
      } catch (thrown) {
        failure = AttemptFailure.of(thrown);
      }
      if (this.#isInterrupted(pass, failure.error)) return false;
    }
  }

  /**
   * A partition that is being revoked must not commit its position from before a transaction that
   * may have succeeded.
   */
  #isInterrupted(pass: Pass, error: unknown): boolean {
    if (!pass.isCancelled) return false;
    if (this.isOutcomeUnknown(error) && pass.isCounted) this.#partition.resetToCommitted();
    return true;
  }

  /**
   * Calls the policy until it returns, since a dead-letter topic may be missing for a while. `null`
   * if the partition was interrupted first.
   */
  async #runPolicy(
    delivery: Delivery,
    failure: AttemptFailure,
    reason: string,
    pass: Pass,
  ): Promise<{ readonly returned: unknown } | null> {
    const { options, pipeline } = this.#deps;
    const { offset } = delivery.messages[0]!;
    const failed = `The message at offset ${offset} failed (${reason})`;
    // A producer retries for a minute or two before it reports a missing or unavailable topic.
    const slowCall = options.runtime.schedule(slowPolicyMs, () => {
      const what = `${failed} and is not dead-lettered yet: onFailure has not returned. Check that the topic it writes to exists and accepts writes.`;
      // A revoked partition's errors are left to its next owner.
      if (this.#partition.isActive) this.#failed(what, 'NOT_PARKED', failure.error, offset);
    });
    for (let failures = 1; ; failures++) {
      let error: unknown;
      try {
        return { returned: await pipeline.callPolicy(delivery, failure) };
      } catch (thrown) {
        error = thrown;
      } finally {
        // On later calls the cause has already been reported.
        if (failures === 1) options.runtime.cancel(slowCall);
      }
      if (this.isOutcomeUnknown(error)) {
        // The message may have been moved. The group's offset shows whether it was.
        if (!this.#isInterrupted(pass, error)) this.#partition.resetToCommitted();
        return null;
      }
      const what = `${failed}, and onFailure also failed: ${await loggedReasonOf(error, options.onFailure.redact)}`;
      if (!(await this.block(what, 'NOT_PARKED', error, failures, pass, offset))) return null;
    }
  }

  #failed(what: string, code: string, cause: unknown, offset: bigint | undefined): void {
    if (offset !== undefined) this.#blocking.add(offset);
    // Of several failing messages, the first holds the commit. Only its skip shows as progress, so it is the one to report.
    if (offset !== undefined && [...this.#blocking].some((each) => each < offset)) return;
    this.#deps.errors.failed(sourceOf(this.#partition), new SendonceError(what, { code, cause }), 0, offset);
  }

  /** False if the partition was interrupted meanwhile. It ends early once `message` is skipped. */
  async #pause(ms: number, pass: Pass, message?: ConsumerMessage): Promise<boolean> {
    const { runtime } = this.#deps.options;
    const endMs = runtime.monotonicMs() + ms;
    for (let leftMs = ms; leftMs > 0 || this.#partition.isPaused; leftMs = endMs - runtime.monotonicMs()) {
      await this.#partition.wait(leftMs > 0 ? leftMs : undefined);
      if (pass.isCancelled) return false;
      if (message !== undefined && this.#deps.skips.has(this.#partition, message)) return true;
    }
    return !pass.isCancelled;
  }
}

function skippedError(cause: unknown): UnprocessableError {
  const options = cause === undefined ? {} : { cause };
  return new UnprocessableError('An operator has given up this message with sendonce skip', {
    code: 'SKIPPED',
    ...options,
  });
}

function invalidActionText(returned: unknown): string {
  return `It is retried, because onFailure returned ${textOf(printed(returned))}, which is not a valid FailureAction. Return { outcome: 'retry' }, optionally with afterMs as a number, or { outcome: 'dead-lettered' } or { outcome: 'skipped' }.`;
}
