import { notYetIn } from '@sendonce/consumer/internal';
import type { CallRun } from './call-run.ts';
import { statusOf } from './error-shapes.ts';
import { isLostResultOf, LostResultError, unsettled } from './errors.ts';
import { failureOfCall, type ResponseNotes } from './fetch-json.ts';
import type { CallHistory, Outcome } from './history.ts';
import type { OneCall } from './one-call.ts';
import { errorsIn, isRefusal, retriableIn, retryAfterMsOf } from './provider-errors.ts';
import { recordResult } from './record-result.ts';
import { type Request, type RequestListener, send } from './request.ts';
import { excerptOf } from './response-excerpt.ts';
import { encodeResult } from './result.ts';

/** What a request needs to know of the rest of its run. */
interface Turns {
  published(): number;
  replayed(): Promise<void> | undefined;
}

/** Sends and records the request of one call that has no recorded outcome. */
export class CallSender {
  readonly #run: CallRun;
  readonly #history: CallHistory;
  readonly #call: OneCall;
  /** The call key. */
  readonly #key: string;

  constructor(run: CallRun, history: CallHistory, call: OneCall, key: string) {
    this.#run = run;
    this.#history = history;
    this.#call = call;
    this.#key = key;
  }

  /** Makes a call that has no recorded outcome: with its function, or with `recover` once that function's result is lost. */
  async make(turns: Turns): Promise<Outcome> {
    const { name, recover } = this.#call;
    const { abandoned } = this.#run.host;
    const { leftRunning } = this.#run.group;
    const idempotencyKey = this.#key;
    if (leftRunning.isRunning(idempotencyKey)) await leftRunning.wait(idempotencyKey, abandoned);
    abandoned.throwIfAborted();
    const problem = this.#history.whyResultLost(name) ?? this.#run.group.whyResultLost(idempotencyKey);
    try {
      if (problem !== undefined && recover === undefined) throw new LostResultError(name, problem);
      return await this.#request(turns, problem !== undefined);
    } catch (error) {
      if (!isLostResultOf(name, error)) throw error;
      await this.#loseResult(error);
      if (recover === undefined || problem !== undefined) throw error;
      return this.make(turns);
    }
  }

  /** Stores that a call's result is lost. If that write fails, this process remembers the loss, and the next run writes it again. */
  async #loseResult({ callName, problem }: LostResultError): Promise<void> {
    const idempotencyKey = this.#key;
    const states = this.#history.loseResult(callName, problem, this.#run.group.settings.runtime.wallClockMs());
    this.#run.group.noteLostResult(idempotencyKey, problem);
    await this.#run.records?.write(states, this.#run.host.longestDelayMs).then(
      () => this.#run.group.forgetLostResult(idempotencyKey),
      () => {},
    );
  }

  /**
   * Sends the call's request and records it. An error of the call's function is returned as the outcome, unless `#mustWithhold` applies.
   * Any other failure, such as a record that cannot be stored, rejects.
   */
  async #request(turns: Turns, isRecovery: boolean): Promise<Outcome> {
    const call = this.#call;
    const idempotencyKey = this.#key;
    const { name } = call;
    const { abandoned, longestDelayMs } = this.#run.host;
    const { leftRunning, settings } = this.#run.group;
    const { runtime } = settings;
    const history = this.#history;
    // The turn comes before the start is stored, or a shutdown during the wait would leave a call in doubt that was never sent.
    if (call.rateLimit !== undefined) {
      const { description } = call;
      call.description = `The call "${name}" waits for the rate limit of "${call.rateLimit.provider}"`;
      await this.#run.group.rateLimits.awaitTurn(call.rateLimit, this.#run.records!, this.#run.host.revoked);
      call.description = description;
    }
    try {
      const states = history.start(name, runtime.wallClockMs(), turns.published());
      if (this.#run.records !== null) await this.#run.records.write(states, longestDelayMs);
      // The request also waits until every replayed outcome that the handler is waiting for has been delivered.
      await turns.replayed();
      abandoned.throwIfAborted();
      this.#run.fault.throwIfAny();
      // A function that was left running may have lost its result meanwhile.
      const problem = isRecovery ? undefined : this.#run.group.whyResultLost(idempotencyKey);
      if (problem !== undefined) throw new LostResultError(name, problem);
    } catch (error) {
      history.undoStart(name);
      throw error;
    }
    const late = leftRunning.takeResult(idempotencyKey);
    const work = isRecovery ? call.recover! : call.work;
    const outcome = late === undefined ? await this.#send(work) : { result: late };
    if ('error' in outcome) return outcome;
    const { result, isSecond } = await recordResult(this.#run, call, outcome.result);
    // A late result is also recorded by `#keepLate`, so finding it stored shows no second request.
    if (isSecond && late === undefined) this.#reportSecondResult();
    history.succeed(name, result);
    this.#run.group.forgetLostResult(idempotencyKey);
    return { result };
  }

  /** Runs the call's function, and notes a failure in the history. */
  async #send(work: Request['work']): Promise<Outcome> {
    const call = this.#call;
    const idempotencyKey = this.#key;
    const { name, timeoutMs } = call;
    const { abandoned } = this.#run.host;
    const { leftRunning, settings } = this.#run.group;
    const history = this.#history;
    if (leftRunning.isRunning(idempotencyKey))
      this.#run.group.reportOverlap(name, idempotencyKey, this.#run.attempt.claim?.eventKey, this.#run.host);
    const notes: ResponseNotes = {
      keepsExcerpts: this.#run.records !== null,
      lastFailed: null,
      odd: null,
      hasOnlyRead: true,
      mismatches: null,
    };
    let returned: unknown;
    try {
      const listener = this.#listener();
      returned = await this.#run.attempt.runCall(() =>
        send({ name, timeoutMs, work }, idempotencyKey, abandoned, settings.runtime, listener, notes),
      );
    } catch (thrown) {
      // A call with `recover` has said what replaces an unusable result, even if it has only read.
      const error = call.recover === undefined ? failureOfCall(thrown, notes) : thrown;
      if (notes.keepsExcerpts && notes.lastFailed !== null)
        history.noteFailedResponse(name, await excerptOf(notes.lastFailed, settings.redact));
      if (isLostResultOf(name, error)) throw error;
      if (abandoned.aborted) throw abandoned.reason;
      if (call.rateLimit !== undefined && errorsIn(error).some((each) => statusOf(each) === 429))
        await this.#run.group.rateLimits.pause(call.rateLimit, this.#run.records!, retryAfterMsOf(error) || 1_000);
      // The function has sent nothing. This is a fault, so that a handler which catches it does not fall back.
      if (notYetIn(error) !== null) {
        history.undoStart(name);
        throw error;
      }
      if (this.#mustWithhold(call, error)) {
        history.undoStart(name);
        this.#run.fault.retryAfterMs = retryAfterMsOf(error);
        this.#run.fault.first ??= {
          error:
            retriableIn(error) === null
              ? unsettled(name, idempotencyKey, 'the refusal of its repeat does not show that it had none', error)
              : this.#run.fault.waiting(name, error, true),
        };
        throw error;
      }
      history.fail(name, error);
      return { error };
    } finally {
      if (notes.odd !== null)
        this.#run.group.warnOfOddBody(name, notes.odd, this.#run.attempt.claim?.eventKey, this.#run.host);
    }
    return { result: encodeResult(name, returned) };
  }

  #listener(): RequestListener {
    const call = this.#call;
    return {
      onSlow: () => {
        call.description = `The call "${call.name}" has not returned, and ignores its signal`;
        this.#run.group.logSlow(call.name, this.#run.attempt.claim?.eventKey, this.#run.host);
      },
      onLeftRunning: (running, deadlineMs) =>
        this.#run.group.leftRunning.add(this.#key, running, deadlineMs, (late) => void this.#keepLate(late)),
    };
  }

  /** Keeps a result that arrived after the call had timed out. Never rejects: if Postgres fails, the outcome stays unknown. */
  async #keepLate(returned: unknown): Promise<void> {
    const call = this.#call;
    const idempotencyKey = this.#key;
    try {
      const json = encodeResult(call.name, returned);
      this.#run.group.leftRunning.keepResult(idempotencyKey, json);
      if (this.#run.records === null) return;
      const { isSecond } = await recordResult(this.#run, call, json, true);
      const wasTaken = this.#run.group.leftRunning.takeResult(idempotencyKey) === undefined;
      if (isSecond && !wasTaken) this.#reportSecondResult();
    } catch (error) {
      if (isLostResultOf(call.name, error)) this.#run.group.noteLostResult(idempotencyKey, error.problem);
    }
  }

  /**
   * Whether to withhold a retriable error from the handler, and make the event wait for the provider. If an earlier run has left a request
   * in doubt, a 503 does not show whether that request has acted, but the handler would take it for a refusal and fall back.
   */
  #mustWithhold({ name, maxWaitMs }: OneCall, error: unknown): boolean {
    const startedAtMs = this.#history.hidesDoubtSince(name, error);
    if (startedAtMs === null) return false;
    // A 402 is the provider's answer about the payment itself. Any other refusal may come from a gateway that never saw the call key.
    const misleads = isRefusal(error) && !errorsIn(error).some((each) => statusOf(each) === 402);
    if (maxWaitMs === undefined) return misleads;
    const nowMs = this.#run.group.settings.runtime.wallClockMs();
    return (misleads || retriableIn(error) !== null) && nowMs + retryAfterMsOf(error) < startedAtMs + maxWaitMs;
  }

  #reportSecondResult(): void {
    const { group, attempt, host } = this.#run;
    group.reportSecondResult(this.#call.name, this.#key, attempt.claim?.eventKey, host);
  }
}
