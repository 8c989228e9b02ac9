import { UnprocessableError } from '@sendonce/consumer';
import { notYetIn } from '@sendonce/consumer/internal';
import { fieldOf } from '@sendonce/foundation';
import type { CallRecords, FoundCalls } from '@sendonce/postgres';
import type { Thrown } from '../model/thrown.ts';
import { watched } from '../publishing/watched.ts';
import { CallGate } from './call-gate.ts';
import type { CallRun } from './call-run.ts';
import { CallSender } from './call-sender.ts';
import { afterEnd, misused } from './errors.ts';
import { CallHistory, type Outcome } from './history.ts';
import { type OneCall, readCall } from './one-call.ts';
import { errorsIn, retriableIn, retryAfterMsOf } from './provider-errors.ts';
import { ReplayOrder } from './replay-order.ts';
import { after } from './request.ts';
import { decodeResult } from './result.ts';
import { checkedSettlement } from './settled-result.ts';

// The sequence of one `call`, and the end of its run. history.ts explains what is recorded and what a rerun replays, and why.
// 1. `#admit` validates the arguments, and refuses a call that comes after a write of the handler.
// 2. If the records were read before the handler started and hold an outcome for the call, `#replay` delivers it, and that is all.
// 3. Otherwise `records.during` suspends the handler's transaction, if it has one, so that no connection is held while the provider responds
//    (see packages/postgres/src/transaction/suspension.ts). It reads the records if necessary, and they may hold an outcome after all.
// 4. If the run has not reached an earlier run's call, this one waits for that, or fails the run (call-gate.ts).
// 5. call-sender.ts stores that the call starts, runs its function, and records the result. The handler gets the stored JSON, so that every
//    run sees the same value, or else the function's error. Any other failure fails the run even if it is caught (run-fault.ts).
// 6. When the handler has ended, `end` waits for its remaining calls. It then adds the deletion of the settled records to the commit, or
//    throws what the run fails with. Afterwards, unsettled calls are reported if the run has committed, and all states are stored if not.
//
// Without a store, the consumer's memory stands in for the records while the event is retried in place (group-calls.ts).

/**
 * The longest time for which `#afterWrites` keeps a call's result from the handler. A limit is needed because an open cursor counts as a
 * running write, and the code that reads the cursor may itself be waiting for that result.
 */
const longestHoldMs = 5_000;

/** What is known of an event's calls once their records have been read. */
interface Known {
  readonly history: CallHistory;
  readonly gate: CallGate;
}

/** The calls of one run of a handler. */
export class RunCalls {
  readonly #run: CallRun;
  /** For each call, a function that waits for it, and rejects if it failed and the handler never looked at its promise. */
  readonly #checks: (() => Promise<unknown>)[] = [];
  #known: Known | null;
  #order: ReplayOrder | undefined;
  #hasReturned = false;
  #isClosed = false;

  constructor(run: CallRun) {
    const { group, host, records } = run;
    const found = records === null ? group.rememberedCalls(host) : records.found;
    this.#run = run;
    this.#known = found && this.#learn(found);
    records?.onEnd(async (isCommitted) => (isCommitted ? this.#reportUnsettled() : this.#storeStates(records)));
  }

  /** How many of the application's handlers share this run. Only Nest runs more than one. */
  set handlerCount(count: number) {
    this.#run.fault.handlerCount = count;
  }

  #learn(found: FoundCalls): Known {
    const history = new CallHistory(found, this.#run.group.previousRunOf(this.#run.host));
    const gate = new CallGate(this.#run, history);
    if (this.#isClosed) gate.close();
    return { history, gate };
  }

  call(name: unknown, work: unknown, options: unknown = {}): Promise<unknown> {
    if (this.#isClosed) {
      this.#known?.gate.noteLateCall(String(name));
      return Promise.reject(afterEnd());
    }
    const deliver = (result: unknown): unknown => {
      // If the handler awaited the call but has returned already, the call has lost a race, for example against a timer. The handler never
      // saw the result, so the call is reported as unsettled. A call that was never awaited is not reported: the handler only wanted it
      // made.
      if (this.#hasReturned && isAwaited()) this.#known!.history.markUndelivered(name as string);
      return result;
    };
    const { promise, check, isAwaited } = watched(this.#start(name, work, options).then(deliver));
    this.#checks.push(check);
    this.#known?.gate.wake();
    return promise;
  }

  /** `counts` has, for each kind of event in this publish, how many the run will then have published. */
  beforePublish(counts: ReadonlyMap<string, number>): Promise<void> | null {
    return this.#known?.gate.beforePublish({ kind: 'publish', counts }) ?? null;
  }

  /**
   * Called when the handler has ended, with its failure or `null`. Waits for the handler's calls, so that the next run does not overlap
   * them. Throws the error that the run fails with, if any.
   */
  async end(ofHandler: Thrown | null): Promise<void> {
    const { fault, group, host, records } = this.#run;
    let failure = ofHandler;
    this.#hasReturned = failure === null;
    // Parallel branches of a failed handler keep running, and their further calls are refused. Starting a call stores the earlier calls'
    // failures for replay, so the next run would replay the failure that the handler has just thrown, instead of retrying that call.
    this.#isClosed = failure !== null;
    if (this.#isClosed) this.#known?.gate.close();
    for (const check of this.#checks) {
      await check().catch((error: unknown) => {
        failure ??= { error };
      });
    }
    this.#isClosed = true;
    if (records === null) group.remember(host, this.#known!.history);
    fault.throwIfAny();
    if (failure !== null) throw this.#failureAfter(failure.error);
    const { gate, history } = this.#known!;
    gate.refuseCommit();
    if (records === null) this.#reportUnsettled();
    else records.removeWithCommit(history.settled());
  }

  /**
   * Tells the history that the handler has thrown `thrown`, and returns what the run fails with. If `thrown` contains a retriable failure of
   * a call whose `maxWaitMs` is not used up, that is an error which makes the event wait for the provider without using an attempt.
   */
  #failureAfter(thrown: unknown): unknown {
    const { fault } = this.#run;
    const { history } = this.#known!;
    if (notYetIn(thrown) !== null) {
      history.postpone(thrown);
      return thrown;
    }
    const rethrown = history.rethrow(thrown);
    if (thrown instanceof UnprocessableError) return thrown;
    fault.retryAfterMs = retryAfterMsOf(thrown);
    const waits = rethrown.find(
      ({ name, error, startedAtMs }) =>
        retriableIn(error) !== null && this.#run.mayWait(name, startedAtMs, fault.retryAfterMs),
    );
    if (waits === undefined) return thrown;
    const { fallback } = waits;
    // The next run repeats the fallback, and not this call, so the fallback's error says whether waiting can help.
    if (fallback !== null)
      return retriableIn(fallback.error) === null ? thrown : fault.waiting(fallback.name, fallback.error, true);
    // Logs and `health()` show an error's chain of causes, and an aggregate's own message names no provider. So the provider's error
    // replaces an aggregate as the cause.
    const hasAggregate = errorsIn(thrown).some((each) => Array.isArray(fieldOf(each, 'errors')));
    return fault.waiting(waits.name, hasAggregate ? retriableIn(waits.error) : thrown);
  }

  async #start(name: unknown, work: unknown, options: unknown): Promise<unknown> {
    const { fault, group } = this.#run;
    if (fault.first !== null) this.#known?.gate.noteLateCall(String(name));
    fault.throwIfAny();
    let call: OneCall;
    try {
      call = readCall(name, work, options, this.#run.position);
      this.#admit(call);
    } catch (error) {
      throw fault.note(String(name), error);
    }
    const trace = group.settings.telemetry?.traceCall;
    const run = (): Promise<unknown> => this.#deliver(call);
    return trace === undefined ? run() : trace(call.name, run, () => call.wasRecorded);
  }

  #admit(call: OneCall): void {
    const { calls, group, records } = this.#run;
    const { name } = call;
    if (group.settings.isBatch) {
      throw misused(
        'handleBatch cannot use call: a call belongs to one event, and a batch has other members each time. Use handle, with concurrency for parallel calls.',
      );
    }
    if (records === null && call.rateLimit)
      throw misused('The option rateLimit needs Postgres or Redis, through which instances share it.');
    if (records === null) group.warnOfNoRecords();
    else records.admit(name);
    if (calls.get(name)?.hasFailed === false) {
      throw misused(
        `The handler made two calls named "${name}", which would share one key and one result. Give each its own name, such as "${name} " + item.id.`,
      );
    }
    calls.set(name, call);
  }

  async #deliver(call: OneCall): Promise<unknown> {
    const { host, records } = this.#run;
    const forget = host.running.add(call);
    let outcome: Outcome | null;
    try {
      outcome = await this.#outcomeOf(call);
      while (outcome === null) {
        // The gate is awaited outside `records.during`, which would hold back the statements of the branch that it waits for.
        await this.#known!.gate.awaitEarlierCalls({ kind: 'request', name: call.name });
        outcome = await this.#outcomeOf(call);
      }
    } finally {
      forget();
    }
    if ('error' in outcome) {
      call.hasFailed = true;
      this.#run.noteFailed(call.name);
      throw outcome.error;
    }
    if (records?.runningWrites) await this.#afterWrites(records);
    return decodeResult(outcome.result);
  }

  /** Replays or makes the call. Resolves to `null` if the gate holds it back. */
  async #outcomeOf(call: OneCall): Promise<Outcome | null> {
    const { fault, records } = this.#run;
    try {
      // The first `#replay` comes before `during`, so that a recorded outcome does not suspend the transaction.
      return await (this.#replay(call) ??
        records?.during(call.name, (found) => {
          this.#known ??= this.#learn(found);
          return this.#replay(call) ?? this.#make(call);
        }) ??
        this.#make(call));
    } catch (error) {
      throw fault.note(call.name, error);
    }
  }

  #replay(call: OneCall): Promise<Outcome> | null {
    const outcome = this.#known?.history.replay(call.name);
    if (!outcome) return null;
    call.wasRecorded = true;
    this.#order ??= new ReplayOrder(this.#run.group.settings.runtime);
    const { history } = this.#known!;
    const isSettled = 'result' in outcome && history.settlementOf(call.name).settlement !== undefined;
    return this.#order
      .turnOf(outcome.step)
      .then(() => (isSettled ? checkedSettlement(call, this.#run.keyOf(call.name), outcome.result, history) : outcome));
  }

  async #make(call: OneCall): Promise<Outcome | null> {
    const { history, gate } = this.#known!;
    if (gate.holds({ kind: 'request', name: call.name })) return null;
    const replayed = (): Promise<void> | undefined => this.#order?.turnOf(Number.MAX_SAFE_INTEGER);
    const sender = new CallSender(this.#run, { history, gate, replayed }, call);
    call.isSending = true;
    try {
      return await sender.make();
    } finally {
      this.#run.endSending(call);
    }
  }

  /**
   * Keeps a call's result from the handler until the writes that the handler began during the call have ended. The handler may have stopped
   * waiting for the call, for example after a race against a timer. The delay lets such a handler return first, so that `call` sees that
   * the result went unused, and the call is reported as unsettled.
   */
  async #afterWrites(records: CallRecords): Promise<void> {
    const { runtime } = this.#run.group.settings;
    const limit = Promise.withResolvers<'over'>();
    const stop = after(longestHoldMs, this.#run.host.abandoned, runtime, () => limit.resolve('over'));
    while (records.runningWrites && (await Promise.race([limit.promise, records.runningWrites])) !== 'over')
      await new Promise<void>((resolve) => runtime.endOfTurn(resolve));
    stop();
  }

  /**
   * Stores the calls' states after a run that has not committed. Losing this write is safe: a failed call then stays in doubt, and a
   * rethrown failure is replayed once more.
   */
  async #storeStates(records: CallRecords): Promise<void> {
    if (this.#known === null) return;
    const { fault, group, host } = this.#run;
    const { history } = this.#known;
    const states = history.allStates();
    group.noteRun(host, history);
    // Nothing is written once the consumer has given up the partition. The partition's next owner may have read the records already, and
    // would have to rerun its handler if they changed.
    if (states.size > 0 && !host.abandoned.aborted)
      await records.write(states, host.longestDelayMs + fault.retryAfterMs).catch(() => {});
  }

  #reportUnsettled(): void {
    for (const call of this.#known!.history.unsettled())
      this.#run.group.reportUnsettled(call, this.#run.keyOf(call.name), this.#run);
  }
}
