/**
 * Makes one call that has no recorded outcome:
 *
 * 1. It waits for an earlier run's function that still has time (left-running.ts), and for its permit under a rate limit.
 * 2. It stores that the call starts. If a late result or another consumer has changed the event's records, that write fails, and the handler
 *    runs again.
 * 3. `send` runs the call's function with the call key and the timeout.
 * 4. It stores the result. If that cannot be recorded, it stores the loss instead, and from then on only the call's `recover` may run.
 *
 * An error of the function is the call's outcome, with two exceptions that fail the run: a `NotYetError`, and the refusal of a repeat.
 */

import { notYetIn } from '@sendonce/consumer/internal';
import type { CallGate } from './call-gate.ts';
import type { CallRun } from './call-run.ts';
import { isLostResultOf, LostResultError, unsettled } from './errors.ts';
import { failureOfCall, foundNothing, type ResponseNotes } from './fetch-json.ts';
import type { CallHistory, Outcome, Step } from './history.ts';
import type { OneCall } from './one-call.ts';
import { isRefusal, looksRefused, retryAfterMsOf } from './provider-errors.ts';
import type { TakenPermit } from './rate-limits.ts';
import { recordResult } from './record-result.ts';
import { type Request, type RequestListener, send } from './request.ts';
import { excerptOf } from './response-excerpt.ts';
import { encodeResult } from './result.ts';
import { digestOf } from './settled-result.ts';

/** What a request needs to know of the event's other calls. */
interface OtherCalls {
  readonly history: CallHistory;
  readonly gate: CallGate;
  /** Resolves when every replayed outcome that the handler is waiting for has been delivered. */
  replayed(): Promise<void> | undefined;
}

export class CallSender {
  readonly #run: CallRun;
  readonly #others: OtherCalls;
  readonly #call: OneCall;
  /** The call key. */
  readonly #key: string;

  constructor(run: CallRun, others: OtherCalls, call: OneCall) {
    this.#run = run;
    this.#others = others;
    this.#call = call;
    this.#key = run.keyOf(call.name);
  }

  /** Runs the call's function, or `recover` once that function's result is lost. Rejects with any failure that is not the call's outcome. */
  async make(): Promise<Outcome> {
    const { name, recover } = this.#call;
    const { group, host } = this.#run;
    if (group.leftRunning.isRunning(this.#key)) await group.leftRunning.wait(this.#key, host.abandoned);
    host.abandoned.throwIfAborted();
    const problem = this.#others.history.whyResultLost(name) ?? group.whyResultLost(this.#key);
    try {
      if (problem !== undefined && recover === undefined) throw new LostResultError(name, problem);
      return await this.#request(problem !== undefined);
    } catch (error) {
      if (!isLostResultOf(name, error)) throw error;
      await this.#loseResult(error.problem);
      if (recover === undefined || problem !== undefined) throw error;
      return this.make();
    }
  }

  /** Stores that the call's result is lost. If that write fails, this process remembers the loss, and the next run writes it again. */
  async #loseResult(problem: string): Promise<void> {
    const { group, host, records } = this.#run;
    const states = this.#others.history.loseResult(this.#call.name, problem, group.settings.runtime.wallClockMs());
    group.noteLostResult(this.#key, problem);
    await records?.write(states, host.longestDelayMs).then(
      () => group.forgetLostResult(this.#key),
      () => {},
    );
  }

  async #request(isRecovery: boolean): Promise<Outcome> {
    const call = this.#call;
    const { group } = this.#run;
    await this.#startWithPermit(isRecovery);
    const late = group.leftRunning.takeResult(this.#key);
    const outcome = late === undefined ? await this.#send(isRecovery ? call.recover! : call.work) : { result: late };
    if ('error' in outcome) return outcome;
    const { result, isSecond } = await recordResult(this.#run, call, outcome.result);
    // A late result is also recorded by `#keepLate`, so finding it stored shows no second request.
    if (isSecond && late === undefined) group.reportSecondResult(call.name, this.#key, this.#run);
    this.#others.history.succeed(call.name, result);
    group.forgetLostResult(this.#key);
    return { result };
  }

  async #startWithPermit(isRecovery: boolean): Promise<void> {
    const call = this.#call;
    const { fault, group, host, records } = this.#run;
    for (;;) {
      try {
        const permit = call.rateLimit && (await group.rateLimits.awaitPermit(call, this.#key, records!, host.revoked));
        return await this.#start(isRecovery, permit);
      } catch (error) {
        const notYet = notYetIn(error);
        if (notYet === null || fault.first !== null) throw error;
        await this.#run.stepAside(call, notYet);
        fault.throwIfAny();
      }
    }
  }

  async #start(isRecovery: boolean, permit: TakenPermit | undefined): Promise<void> {
    const { name } = this.#call;
    const { fault, group, host, progress, records } = this.#run;
    const { gate, history, replayed } = this.#others;
    const step: Step = { kind: 'request', name };
    fault.throwIfAny();
    gate.refuseWhileInDoubt(step);
    history.storeCaught((failed) => this.#run.mayFollow(step, failed));
    history.start(name, group.settings.runtime.wallClockMs(), this.#call, progress.published);
    try {
      if (records !== null) await records.write(history.changedStates(), host.longestDelayMs);
      await replayed();
      if (permit !== undefined) await permit.confirm();
      host.abandoned.throwIfAborted();
      fault.throwIfAny();
      // A function that was left running may have lost its result meanwhile.
      const problem = isRecovery ? undefined : group.whyResultLost(this.#key);
      if (problem !== undefined) throw new LostResultError(name, problem);
    } catch (error) {
      history.undoStart(name);
      throw error;
    }
  }

  async #send(work: Request['work']): Promise<Outcome> {
    const { name, timeoutMs } = this.#call;
    const { handlerRun, group, host, records } = this.#run;
    if (group.leftRunning.isRunning(this.#key)) group.reportOverlap(name, this.#key, this.#run);
    const notes: ResponseNotes = {
      keepsExcerpts: records !== null,
      lastFailed: null,
      odd: null,
      hasOnlyRead: true,
      unrefused: 0,
      mismatches: null,
      checked: null,
      returnsChecked: false,
    };
    let returned: unknown;
    try {
      const listener = this.#listener();
      const request = (): ReturnType<typeof send> =>
        send({ name, timeoutMs, work }, this.#key, host.abandoned, group.settings.runtime, listener, notes);
      returned = await handlerRun.runCall(request, name);
    } catch (thrown) {
      if (work === this.#call.work)
        this.#others.history.noteSchema(name, notes.returnsChecked ? digestOf(work) : undefined);
      return await this.#outcomeOfError(thrown, notes);
    } finally {
      if (notes.odd !== null) group.warnOfOddBody(name, notes.odd, this.#run);
    }
    return { result: encodeResult(name, returned) };
  }

  async #outcomeOfError(thrown: unknown, notes: ResponseNotes): Promise<Outcome> {
    const { name, rateLimit, recover } = this.#call;
    const { fault, group, host, records } = this.#run;
    const { history } = this.#others;
    // A call with `recover` has said what replaces an unusable result, even if it has only read.
    const error = recover === undefined ? failureOfCall(thrown, notes) : thrown;
    if (notes.keepsExcerpts && notes.lastFailed !== null)
      history.noteFailedResponse(name, await excerptOf(notes.lastFailed, group.settings.redact));
    if (isLostResultOf(name, error)) throw error;
    if (host.abandoned.aborted) throw host.abandoned.reason;
    if (rateLimit !== undefined) await group.rateLimits.noteFailure(rateLimit, error, records!);
    const notYet = notYetIn(error);
    if (notYet !== null) {
      // The function says that it has sent nothing. That is not believed if `fetchJson` or the error's cause shows otherwise.
      history.defer(name, notes.unrefused > 0 || (notYet.cause !== undefined && !isRefusal(notYet.cause)));
      throw notYet;
    }
    if (foundNothing(error, notes)) history.dropDoubt(name);
    else if (this.#hidesDoubt(error)) {
      history.undoStart(name);
      const why = 'the refusal of its repeat does not show that it had none';
      throw fault.noteDoubt(name, error, () => unsettled(name, this.#key, why, error));
    }
    history.fail(name, error);
    if (!isRefusal(error)) group.settings.telemetry?.noteCallInDoubt?.(group.settings.groupId);
    return { error };
  }

  /** Whether the handler would take `error` for a refusal of the call, although an earlier run's request may have acted. */
  #hidesDoubt(error: unknown): boolean {
    const { name } = this.#call;
    const startedAtMs = this.#others.history.earlierDoubtSince(name);
    return startedAtMs !== null && looksRefused(error) && this.#run.mayWait(name, startedAtMs, retryAfterMsOf(error));
  }

  #listener(): RequestListener {
    const call = this.#call;
    const { group } = this.#run;
    return {
      onSlow: () => {
        call.description = `The call "${call.name}" has not returned, and ignores its signal`;
        group.logSlow(call.name, this.#run);
      },
      onLeftRunning: (running, deadlineMs) =>
        group.leftRunning.add(this.#key, running, deadlineMs, (late) => void this.#keepLate(late)),
    };
  }

  /** Keeps a result that arrived after the call had timed out. Never rejects: if the store fails, the outcome stays unknown. */
  async #keepLate(returned: unknown): Promise<void> {
    const call = this.#call;
    const { group, records } = this.#run;
    try {
      const json = encodeResult(call.name, returned);
      group.leftRunning.keepResult(this.#key, json);
      if (records === null) return;
      const { isSecond } = await recordResult(this.#run, call, json, true);
      const wasTaken = group.leftRunning.takeResult(this.#key) === undefined;
      if (isSecond && !wasTaken) group.reportSecondResult(call.name, this.#key, this.#run);
    } catch (error) {
      if (isLostResultOf(call.name, error)) group.noteLostResult(this.#key, error.problem);
    }
  }
}
