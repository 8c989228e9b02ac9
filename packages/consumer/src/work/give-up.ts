/**
 * Runs the client's `onGiveUp` before a message would be dead-lettered. The hook passes through the whole pipeline in the handler's place,
 * so it has the same decoding, key, transaction and stored offset. An undecodable or conflicting message thus fails again on its way there,
 * and one that a copy has finished meanwhile is a duplicate.
 */
import { fieldOf, messageOf, quotingError } from '@sendonce/foundation';
import { AttemptFailure } from '../attempt/delivery.ts';
import { loggedReasonOf } from '../failure/reason.ts';
import { unfinishedGiveUp } from '../failure/unfinished-give-up.ts';
import type { GivenUp } from '../model/handler-host.ts';
import { notYetIn } from '../model/not-yet-error.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import { reportScopeOf } from '../observe/report-scope.ts';
import { crashesBeforeFailure } from '../partition/crashes.ts';
import { WaitTimes } from '../time/wait-times.ts';
import type { FailedAttempt } from './ask-policy.ts';
import { awaitDue } from './await-due.ts';
import type { PartitionParts } from './parts.ts';
import type { PendingMessage } from './pending-message.ts';
import { releaseFrames } from './release-frames.ts';
import { delayInOutageMs } from './retry-delays.ts';

/** The message has an outcome, or needs none after a seek or revocation, or goes to the failure policy with this failure. */
type Ending = 'settled' | 'interrupted' | FailedAttempt;

/** Whether `onGiveUp` is to run after this failure. It never does for a message that crashes the process, since it could crash it again. */
export function isGivenUp({ delivery, failure }: FailedAttempt, { options, partition }: PartitionParts): boolean {
  if (!options.givesUp?.({ attempt: delivery.context.attempt, error: failure.error })) return false;
  return (partition.commits.crashes?.crashesOf(Number(delivery.messages[0]!.offset)) ?? 0) < crashesBeforeFailure;
}

/** Runs the client's `onGiveUp` for one message, as often as outages and `NotYetError`s require. */
export class GiveUp {
  readonly #failed: FailedAttempt;
  readonly #pending: PendingMessage;
  readonly #deps: PartitionParts;
  readonly #givenUp: GivenUp;
  /** Whether `sendonce skip` ends `onGiveUp`'s waits and dead-letters the message. It is false if such a skip is why `onGiveUp` runs. */
  readonly #isSkippable: boolean;
  readonly #waitTimes = new WaitTimes();
  #outages = 0;

  constructor(failed: FailedAttempt, pending: PendingMessage, deps: PartitionParts) {
    this.#failed = failed;
    this.#pending = pending;
    this.#deps = deps;
    this.#givenUp = { error: failed.failure.error, state: 'not-started' };
    this.#isSkippable = !pending.isSkipped;
  }

  /**
   * Runs the hook, and again after each outage or `NotYetError`. `attempts` is the handler's count, for the hook event.
   *
   * @limit Consumer: An `onGiveUp` that crashes the process is not detected, since the process has survived the handler. It runs again after
   * each restart. Fix the hook, or remove the option so that the event is dead-lettered.
   */
  async run(attempts: number): Promise<Ending> {
    for (;;) {
      const failure = await this.#runOnce();
      if (failure === null) return this.#finish(attempts);
      if (this.#pending.token.isCancelled) return 'interrupted';
      releaseFrames(failure.error);
      const waiting = this.#waitAfter(failure);
      if (waiting === null) return this.#leaveToPolicy(failure);
      if (!(await waiting)) return 'interrupted';
      if (this.#isSkippable && this.#pending.isSkipped) return this.#leaveToPolicy(failure);
    }
  }

  async #runOnce(): Promise<AttemptFailure | null> {
    try {
      await this.#deps.pipeline.run({ ...this.#failed.delivery, givenUp: this.#givenUp });
      return null;
    } catch (thrown) {
      return AttemptFailure.of(thrown);
    }
  }

  /** Returns the wait before the next run, which resolves with false after a seek or revocation. Returns `null` if there is no next run. */
  #waitAfter(failure: AttemptFailure): Promise<boolean> | null {
    const notYet = notYetIn(failure.error);
    if (notYet !== null) {
      const time = this.#waitTimes.next(notYet, this.#deps.options.runtime);
      return awaitDue(this.#pending, time, { isSkippable: this.#isSkippable }, this.#deps);
    }
    // If an operator skipped a message that is stuck before its handler, as in its decoder, `onGiveUp` would be stuck there too, so it does
    // not wait.
    const isFutile = !this.#isSkippable && this.#givenUp.state === 'not-started' && !failure.isStoreFailure;
    return failure.isOutage && !isFutile ? this.#awaitOutage(failure) : null;
  }

  async #awaitOutage(failure: AttemptFailure): Promise<boolean> {
    const { message, token } = this.#pending;
    const reason = await this.#reasonOf(failure.error);
    if (token.isCancelled) return false;
    const pending = failure.isStoreFailure ? this.#pending.ofPartition() : this.#pending;
    const describe = (quote: string): string =>
      `The message at offset ${message.offset} is being given up, and onGiveUp waits: ${quote}`;
    const error = quotingError(describe, reason, { code: 'MESSAGE_FAILED', cause: failure.error });
    pending.report(error, reportScopeOf(failure.watch, message));
    const waitMs = delayInOutageMs(failure, ++this.#outages, this.#deps.options.runtime);
    return this.#isSkippable ? pending.awaitRetry(waitMs, true) : pending.awaitPolicyRetry(waitMs);
  }

  async #finish(attempts: number): Promise<Ending> {
    const { error, state } = this.#givenUp;
    // If `onGiveUp` has not run, as when the message turned out to be a duplicate, there is nothing to report.
    if (state !== 'unfinished') return 'settled';
    const { observer, lastErrors } = this.#deps;
    const { topic, partition, offset } = this.#pending.message;
    lastErrors?.keep(this.#deps.partition, this.#pending.message);
    observer.event({ type: 'message-given-up', topic, partition, offset, attempts, error });
    const line = `onGiveUp has finished the message at offset ${offset} of ${topic}-${partition}, which had failed: ${await this.#reasonOf(error)}`;
    this.#failed.scope(() => observer.info(line, { topic, partition, offset }));
    return 'settled';
  }

  /** Returns the failure to dead-letter after `onGiveUp` failed. It has the handler's error, unless `onGiveUp` may have had an effect. */
  async #leaveToPolicy({ error: ofHook, watch }: AttemptFailure): Promise<FailedAttempt> {
    const { error: ofHandler, state } = this.#givenUp;
    if (state === 'not-started') return this.#failed;
    const { options, observer } = this.#deps;
    const { message } = this.#pending;
    const { topic, partition, offset } = message;
    if (ofHook !== ofHandler) {
      options.onAttemptFailed?.(ofHook);
      const line = `onGiveUp has failed for the message at offset ${offset} of ${topic}-${partition}, so that is dead-lettered: ${await this.#reasonOf(ofHook)}`;
      const fields = { topic, partition, offset, err: ofHook };
      reportScopeOf(watch, message)(() => observer.warn(line, 'SENDONCE_GIVE_UP_FAILED', fields));
    }
    const failure = new AttemptFailure(state === 'unfinished' ? unfinishedGiveUp(ofHook) : this.#final(ofHandler));
    failure.watch = this.#failed.failure.watch;
    return { ...this.#failed, failure, reason: await this.#reasonOf(failure.error) };
  }

  /** Makes a handler's error that an earlier process recorded unprocessable. Its attempts are used up, but the policy would retry it. */
  #final(error: unknown): unknown {
    if (error === this.#failed.failure.error || error instanceof UnprocessableError) return error;
    const code = fieldOf(error, 'code');
    return new UnprocessableError(messageOf(error), {
      code: typeof code === 'string' ? code : undefined,
      cause: error,
    });
  }

  #reasonOf(error: unknown): Promise<string> {
    return loggedReasonOf(error, this.#deps.options.onFailure.redact);
  }
}
