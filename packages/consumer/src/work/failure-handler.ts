import { type Runtime, SendonceError } from '@sendonce/producer-core/transport';
import { readAction } from '../failure/read-action.ts';
import { loggedReasonOf } from '../failure/reason.ts';
import { isUnknownCommit, isUnknownCommitOfConsumer } from '../failure/unknown-commit.ts';
import type { Failure, FailureAction, FailurePolicy, Redactor } from '../model/failure-policy.ts';
import type { MessageContext } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { RetryTopic } from '../model/retry-topic.ts';
import { printed } from '../model/thrown.ts';
import { sourceOf } from '../observe/error-sources.ts';
import { textOf } from '../observe/error-text.ts';
import type { Observer } from '../observe/observer.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { UnhandledMessages } from '../observe/unhandled-messages.ts';
import type { Partition } from '../partition/partition.ts';
import type { Pass } from '../partition/pass.ts';
import { backoffMs, retryBackoff } from '../time/backoff.ts';
import { contextOf } from './context.ts';

export interface FailureHandlerDependencies {
  readonly groupId: string;
  readonly delays: readonly RetryTopic[];
  readonly onFailure: FailurePolicy<FailureAction>;
  readonly redact: Redactor | undefined;
  /** Whether the option `transactions` is set. */
  readonly runsTransactions: boolean;
  readonly runtime: Runtime;
  readonly observer: Observer;
  readonly errors: OngoingErrors;
  readonly unhandled: UnhandledMessages;
}

/** A failure policy that takes longer is reported. */
const slowVerdictMs = 5_000;

/**
 * Applies the failure policy to a failed message until it has an outcome, and reports it meanwhile
 * (rules H1, H3).
 */
export class FailureHandler {
  readonly #partition: Partition;
  readonly #dependencies: FailureHandlerDependencies;
  /** The number of messages that are currently failing. */
  #failingCount = 0;

  constructor(partition: Partition, dependencies: FailureHandlerDependencies) {
    this.#partition = partition;
    this.#dependencies = dependencies;
  }

  /**
   * Retries a message until it has an outcome. `firstError` is from the first attempt, and
   * `pass` is the one in which the message was read. Resolves with false if a seek or
   * revocation made the outcome irrelevant.
   */
  async settle(
    message: ConsumerMessage,
    firstError: unknown,
    pass: Pass,
    retry: (context: MessageContext) => unknown,
  ): Promise<boolean> {
    const partition = this.#partition;
    // An error after a revocation or seek is not a failure: the handler was signalled to stop.
    if (this.#isInterrupted(pass, firstError)) return false;
    this.#failingCount++;
    const isSettled = await this.#settle(message, firstError, pass, retry);
    // A seek resolves the error. A revocation does not: it passes to the next owner.
    const isOver = isSettled || partition.isWorkedOn;
    if (--this.#failingCount === 0 && isOver) this.#dependencies.errors.ended(sourceOf(partition));
    return isSettled;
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
    return this.#pause(backoffMs(failures, retryBackoff.longestMs, this.#dependencies.runtime), pass);
  }

  /** Whether a transaction may have committed this partition's offset. A transaction that has none of its offsets is the handler's own matter. */
  isOutcomeUnknown(error: unknown): boolean {
    if (this.#dependencies.runsTransactions) return isUnknownCommitOfConsumer(error);
    return this.#partition.commits.isInTransactions === true && isUnknownCommit(error);
  }

  recovered(): void {
    this.#dependencies.errors.ended(sourceOf(this.#partition));
  }

  async #settle(
    message: ConsumerMessage,
    firstError: unknown,
    pass: Pass,
    retry: (context: MessageContext) => unknown,
  ): Promise<boolean> {
    const { delays, groupId, observer, unhandled, runtime, redact } = this.#dependencies;
    const { topic, partition, offset } = message;
    const { triesBefore, topicId } = this.#partition;
    let error = firstError;
    for (let failures = 1; ; failures++) {
      const attempt = triesBefore + failures;
      if (this.isOutcomeUnknown(error)) {
        // A retry could duplicate the effect. The group's offset shows whether the transaction
        // committed.
        this.#partition.resetToCommitted();
        return false;
      }
      const reason = await loggedReasonOf(error, redact);
      if (pass.isCancelled) return false;
      const context = contextOf(this.#partition, attempt);
      const failure = { message, error, attempt, groupId, topicId, delays, context, signal: context.signal };
      const result = await this.#runPolicy(failure, reason, pass);
      if (result === null) return false;
      const valid = readAction(result.returned);
      const verdict = valid ?? { outcome: 'retry' };
      if (verdict.outcome !== 'retry') {
        // A message that was moved during a revocation still counts, and need not be moved again.
        if (!pass.isCounted) return false;
        if (verdict.outcome === 'delayed') {
          const retryInMs = verdict.afterMs;
          observer.event({ type: 'message-failed', topic, partition, offset, attempt, retryInMs, error });
          return true;
        }
        const type = verdict.outcome === 'dead-lettered' ? 'message-parked' : 'message-skipped';
        const action = verdict.outcome === 'dead-lettered' ? 'dead-lettered' : 'skipped';
        observer.event({ type, topic, partition, offset, attempts: attempt, error });
        unhandled.report(message, action, error, reason);
        return true;
      }
      if (pass.isCancelled) return false;
      const { retryBackoffMs, retryBackoffMaxMs = retryBackoff.longestMs } = verdict;
      const retryInMs = verdict.afterMs ?? backoffMs(failures, retryBackoffMaxMs, runtime, retryBackoffMs);
      observer.event({ type: 'message-failed', topic, partition, offset, attempt, retryInMs, error });
      const what = `The message at offset ${offset} failed: ${reason}`;
      if (valid !== null) this.#failed(what, 'MESSAGE_FAILED', error, offset);
      else this.#failed(`${what}. ${invalidVerdictText(result.returned)}`, 'INVALID_VERDICT', error, offset);
      // Without a timer, a handler that keeps failing would starve the event loop.
      if (!(await this.#pause(retryInMs || 1, pass))) return false;
      try {
        await retry(contextOf(this.#partition, attempt + 1));
        return true;
      } catch (again) {
        error = again;
      }
      if (this.#isInterrupted(pass, error)) return false;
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
  async #runPolicy(failure: Failure, reason: string, pass: Pass): Promise<{ readonly returned: unknown } | null> {
    for (let failures = 1; ; failures++) {
      try {
        const verdict = this.#dependencies.onFailure(failure);
        // On later calls the cause has already been reported.
        return { returned: await (failures === 1 ? this.#reportIfSlow(verdict, failure, reason) : verdict) };
      } catch (error) {
        if (this.isOutcomeUnknown(error)) {
          // The message may have been moved. The group's offset shows whether it was.
          if (!this.#isInterrupted(pass, error)) this.#partition.resetToCommitted();
          return null;
        }
        const what = `The message at offset ${failure.message.offset} failed (${reason}), and onFailure also failed: ${await loggedReasonOf(error, this.#dependencies.redact)}`;
        if (!(await this.block(what, 'NOT_PARKED', error, failures, pass, failure.message.offset))) return null;
      }
    }
  }

  /** A producer retries for a minute or two before it reports a missing or unavailable topic. */
  async #reportIfSlow(
    verdict: FailureAction | Promise<FailureAction>,
    { message, error }: Failure,
    reason: string,
  ): Promise<FailureAction> {
    const { runtime } = this.#dependencies;
    const timer = runtime.schedule(slowVerdictMs, () => {
      // A revoked partition's errors are left to its next owner.
      if (!this.#partition.isWorkedOn) return;
      const what = `The message at offset ${message.offset} failed (${reason}) and is not dead-lettered yet: onFailure has not returned. Check that the topic it writes to exists and accepts writes.`;
      this.#failed(what, 'NOT_PARKED', error, message.offset);
    });
    try {
      return await verdict;
    } finally {
      runtime.cancel(timer);
    }
  }

  #failed(what: string, code: string, cause: unknown, offset: bigint | undefined): void {
    this.#dependencies.errors.failed(sourceOf(this.#partition), new SendonceError(what, { code, cause }), 0, offset);
  }

  /** False if the partition was interrupted meanwhile. */
  async #pause(ms: number, pass: Pass): Promise<boolean> {
    const { runtime } = this.#dependencies;
    const endMs = runtime.monotonicMs() + ms;
    for (let leftMs = ms; leftMs > 0 || this.#partition.isPaused; leftMs = endMs - runtime.monotonicMs()) {
      await this.#partition.wait(leftMs > 0 ? leftMs : undefined);
      if (pass.isCancelled) return false;
    }
    return !pass.isCancelled;
  }
}

function invalidVerdictText(returned: unknown): string {
  return `It is retried, because onFailure returned ${textOf(printed(returned))}, which is not a valid FailureAction. Return { outcome: 'retry' }, optionally with afterMs as a number, or { outcome: 'dead-lettered' } or { outcome: 'skipped' }.`;
}
