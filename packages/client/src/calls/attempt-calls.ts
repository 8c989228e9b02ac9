import { UnprocessableError } from '@sendonce/consumer';
import type { HandlerHost } from '@sendonce/consumer/internal';
import { reasonOf } from '@sendonce/kafka-protocol/common';
import { callback, duration, fail, optional, readOptions } from '@sendonce/kafka-protocol/option-reader';
import { type Attempt, type CallRecords, type Claim, type FoundCalls, sqlState } from '@sendonce/postgres';
import { watched } from '../publishing/watched.ts';
import { afterEnd, misused, unusableResult, waiting } from './errors.ts';
import type { GroupCalls } from './group-calls.ts';
import { CallHistory, type Outcome } from './history.ts';
import { errorsIn, fieldOf, retriableIn, retryAfterMsOf } from './provider-errors.ts';
import { ReplayOrder } from './replay-order.ts';
import { after, type Request, send } from './request.ts';
import { decodeResult, encodeResult } from './result.ts';

interface OneCall extends Request {
  readonly maxWaitMs: number | undefined;
  /** For `health()`. */
  description: string;
  wasRecorded: boolean;
  hasFailed: boolean;
}

export type Thrown = { readonly error: unknown };

const validName = /^[^\p{Cc}\p{Cs}]{1,128}$/u;
const optionReaders = {
  timeoutMs: duration(30_000, { minMs: 1, maxMs: 2 ** 31 - 1 }),
  maxWaitMs: optional(duration(0, { maxMs: Number.POSITIVE_INFINITY })),
};
const firstRecordBackoffMs = 50;
const longestRecordBackoffMs = 2_000;
/** An open cursor counts as a write, and may be waiting for the result. */
const longestHoldMs = 5_000;
/** Limited by default, since a handler that catches an outage means to go on during it. */
const doubtWaitMs = 30_000;
/** SQLSTATE classes for invalid data, a violated constraint and an exceeded limit. */
const refusesValue = /^(22|23|54)/;
const handlerFault = /^(CALL_MISUSED|CONFIG|TRANSACTION_)/;

/** The calls of one run of a handler. */
export class AttemptCalls {
  readonly #group: GroupCalls;
  readonly #attempt: Attempt;
  readonly #claim: Claim | null;
  readonly #host: HandlerHost;
  /** `null` without Postgres. */
  readonly #records: CallRecords | null;
  readonly #calls = new Map<string, OneCall>();
  readonly #checks: (() => Promise<unknown>)[] = [];
  /** `null` until the records have been read. */
  #history: CallHistory | null;
  #order: ReplayOrder | undefined;
  /** A failure on our side. A handler that catches it must neither commit nor fall back as if the provider had refused. */
  #fault: Thrown | null = null;
  #hasReturned = false;
  #isClosed = false;
  #retryAfterMs = 0;

  constructor(group: GroupCalls, attempt: Attempt, host: HandlerHost) {
    const records = attempt.claim?.callRecords ?? null;
    const found = records === null ? new Map() : records.found;
    this.#group = group;
    this.#attempt = attempt;
    this.#claim = attempt.claim;
    this.#host = host;
    this.#records = records;
    this.#history = found && this.#historyOf(found);
    records?.onEnd(async (isCommitted) => (isCommitted ? this.#reportUnsettled() : this.#keep(records)));
  }

  #historyOf(found: FoundCalls): CallHistory {
    return new CallHistory(found, this.#records && this.#group.previousRunOf(this.#host));
  }

  call(name: unknown, work: unknown, options: unknown = {}): Promise<unknown> {
    if (this.#isClosed) return Promise.reject(afterEnd());
    const deliver = (result: unknown): unknown => {
      // It has lost a race, as against a timer. A call that nobody awaits was only meant to be made.
      if (this.#hasReturned && isAwaited()) this.#history!.miss(name as string);
      return result;
    };
    const { promise, check, isAwaited } = watched(this.#start(name, work, options).then(deliver));
    this.#checks.push(check);
    return promise;
  }

  /**
   * Called when the handler has ended, with its failure or `null`. Waits for its calls, so that another attempt does not overlap them, and
   * throws what the attempt fails with, if anything.
   */
  async end(ofHandler: Thrown | null): Promise<void> {
    let failure = ofHandler;
    this.#hasReturned = failure === null;
    // The other branches of a failed handler go on, and their next call would record its failure as caught.
    this.#isClosed = failure !== null;
    for (const check of this.#checks) {
      await check().catch((error: unknown) => {
        failure ??= { error };
      });
    }
    this.#isClosed = true;
    if (this.#fault !== null) throw this.#fault.error;
    if (failure !== null) throw this.#outageBehind(failure.error) ?? failure.error;
    if (this.#records === null) this.#reportUnsettled();
    else this.#records.removeWithCommit(this.#history!.settled());
  }

  #outageBehind(thrown: unknown): Error | null {
    const rethrown = this.#history!.rethrow(thrown);
    if (thrown instanceof UnprocessableError) return null;
    const retryAfterMs = retryAfterMsOf(thrown);
    const nextTryMs = this.#group.settings.runtime.wallClockMs() + retryAfterMs;
    const waits = rethrown.find(({ name, error, startedAtMs }) => {
      const { maxWaitMs } = this.#calls.get(name)!;
      if (retriableIn(error) === null) return false;
      if (maxWaitMs === undefined) return true;
      return (
        nextTryMs < maxWaitMs + (this.#records ? startedAtMs : this.#group.firstTryMs(this.#keyOf(name), startedAtMs))
      );
    });
    this.#retryAfterMs = retryAfterMs;
    if (waits === undefined) return null;
    // Reports follow causes, and an aggregate's own message names no provider.
    const hasAggregate = errorsIn(thrown).some((each) => Array.isArray(fieldOf(each, 'errors')));
    return this.#waiting(waits.name, hasAggregate ? retriableIn(waits.error) : thrown);
  }

  async #start(name: unknown, work: unknown, options: unknown): Promise<unknown> {
    if (this.#fault !== null) throw this.#fault.error;
    let call: OneCall;
    try {
      call = this.#admit(name, work, options);
    } catch (error) {
      throw this.#noteFault(String(name), error);
    }
    const trace = this.#group.settings.telemetry?.traceCall;
    const run = (): Promise<unknown> => this.#run(call);
    return trace === undefined ? run() : trace(call.name, run, () => call.wasRecorded);
  }

  #admit(name: unknown, work: unknown, options: unknown): OneCall {
    if (this.#group.settings.isBatch) {
      throw misused(
        'handleBatch cannot use call: a call belongs to one event, and a batch has other members each time. Use handle, with concurrency for parallel calls.',
      );
    }
    if (typeof name !== 'string' || !validName.test(name))
      return fail('name', 'the name of the call: 1 to 128 characters, without control characters', name);
    const call: OneCall = {
      name,
      work: callback<OneCall['work']>('({ idempotencyKey, signal }) => …')(work, 'work'),
      ...readOptions<Pick<OneCall, 'timeoutMs' | 'maxWaitMs'>>('call', options as object, optionReaders),
      description: `The call "${name}" has not returned`,
      wasRecorded: false,
      hasFailed: false,
    };
    if (this.#records === null) this.#group.warnOfNoRecords();
    else this.#records.admit(name);
    if (this.#calls.get(name)?.hasFailed === false) {
      throw misused(
        `The handler made two calls named "${name}", which would share one key and one result. Give each its own name, such as "${name} " + item.id.`,
      );
    }
    this.#calls.set(name, call);
    return call;
  }

  async #run(call: OneCall): Promise<unknown> {
    let outcome: Outcome;
    const forget = this.#host.running.add(call);
    try {
      // A recorded outcome leaves the transaction open.
      outcome = await (this.#replay(call) ??
        this.#records?.during(call.name, (found) => {
          this.#history ??= this.#historyOf(found);
          return this.#replay(call) ?? this.#make(call);
        }) ??
        this.#make(call));
    } catch (error) {
      throw this.#noteFault(call.name, error);
    } finally {
      forget();
    }
    if ('error' in outcome) {
      call.hasFailed = true;
      throw outcome.error;
    }
    if (this.#records?.runningWrites) await this.#afterWrites(this.#records);
    return decodeResult(outcome.result);
  }

  /** The handler has begun to write during the call. Holding the result back until those writes end shows whether it still waits for it. */
  async #afterWrites(records: CallRecords): Promise<void> {
    const { runtime } = this.#group.settings;
    const limit = Promise.withResolvers<'over'>();
    const stop = after(longestHoldMs, this.#host.abandoned, runtime, () => limit.resolve('over'));
    while (records.runningWrites && (await Promise.race([limit.promise, records.runningWrites])) !== 'over')
      await new Promise<void>((resolve) => runtime.endOfTurn(resolve));
    stop();
  }

  #replay(call: OneCall): Promise<Outcome> | null {
    const outcome = this.#history?.replay(call.name);
    if (!outcome) return null;
    call.wasRecorded = true;
    this.#order ??= new ReplayOrder(this.#group.settings.runtime);
    return this.#order.turnOf(outcome.step).then(() => outcome);
  }

  /** Rejects only for a failure on our side. */
  async #make(call: OneCall): Promise<Outcome> {
    const { name } = call;
    const { abandoned, longestDelayMs } = this.#host;
    const { runtime } = this.#group.settings;
    const history = this.#history!;
    const idempotencyKey = this.#keyOf(name);
    abandoned.throwIfAborted();
    try {
      const states = history.start(name, runtime.wallClockMs());
      if (this.#records !== null) await this.#records.write(states, longestDelayMs);
      // Also after every recorded outcome that the handler waits for.
      if (this.#order !== undefined) await this.#order.turnOf(Number.MAX_SAFE_INTEGER);
      abandoned.throwIfAborted();
      if (this.#fault !== null) throw this.#fault.error;
    } catch (error) {
      history.withdraw(name);
      throw error;
    }
    const late = this.#group.takeLateResult(idempotencyKey);
    if (late !== undefined) {
      history.succeed(name, late);
      return { result: late };
    }
    let returned: unknown;
    try {
      const onLateResult = (late: unknown): void => void this.#keepLate(call, idempotencyKey, late);
      returned = await this.#attempt.runCall(() => send(call, idempotencyKey, abandoned, runtime, onLateResult));
    } catch (error) {
      if (abandoned.aborted) throw abandoned.reason;
      if (this.#mustAskAgain(call, error)) {
        history.withdraw(name);
        this.#retryAfterMs = retryAfterMsOf(error);
        throw error;
      }
      history.fail(name, error);
      return { error };
    }
    const json = encodeResult(name, returned);
    const result = this.#records === null ? json : await this.#record(call, json, this.#records);
    history.succeed(name, result);
    return { result };
  }

  /** Never rejects: if the result cannot be kept, the call's outcome stays unknown. */
  async #keepLate(call: OneCall, idempotencyKey: string, returned: unknown): Promise<void> {
    try {
      const json = encodeResult(call.name, returned);
      if (this.#records === null) this.#group.keepLateResult(idempotencyKey, json);
      else await this.#record(call, json, this.#records, true);
    } catch {}
  }

  /** An outage says nothing about an earlier request, but a handler would take it for a refusal, and fall back. */
  #mustAskAgain({ name, maxWaitMs }: OneCall, error: unknown): boolean {
    const startedAtMs = this.#history!.hidesDoubtSince(name, error);
    if (startedAtMs === null || retriableIn(error) === null) return false;
    const nowMs = this.#group.settings.runtime.wallClockMs();
    const endMs =
      maxWaitMs === undefined
        ? this.#group.firstTryMs(this.#keyOf(name), nowMs) + doubtWaitMs
        : startedAtMs + maxWaitMs;
    return nowMs + retryAfterMsOf(error) < endMs;
  }

  /** Only this process has the result, so it waits out an outage of the database for as long as it has the partition. */
  async #record(call: OneCall, json: string | null, records: CallRecords, isLate = false): Promise<string | null> {
    const { abandoned } = this.#host;
    const description = `The call "${call.name}" waits for Postgres to record its result`;
    call.description = description;
    for (let backoffMs = firstRecordBackoffMs; ; backoffMs = Math.min(2 * backoffMs, longestRecordBackoffMs)) {
      try {
        return await records.record(call.name, json, isLate);
      } catch (error) {
        const state = sqlState(fieldOf(error, 'cause')) ?? '';
        if (refusesValue.test(state)) throw unusableResult(call.name, `Postgres refuses it with SQLSTATE ${state}`);
        if (abandoned.aborted) throw error;
        call.description = `${description} (${reasonOf(error)})`;
        await new Promise<void>((resolve) => after(backoffMs, abandoned, this.#group.settings.runtime, resolve));
      }
    }
  }

  /** If this is left out, a failed call stays in doubt and a rethrown failure is replayed once more, which is safe. */
  async #keep(records: CallRecords): Promise<void> {
    const { abandoned, longestDelayMs } = this.#host;
    const states = this.#history?.allStates();
    if (this.#history !== null) this.#group.noteRun(this.#host, this.#history);
    // A write would make the partition's next owner run its handler again.
    if (states?.size && !abandoned.aborted)
      await records.write(states, longestDelayMs + this.#retryAfterMs).catch(() => {});
  }

  #reportUnsettled(): void {
    for (const call of this.#history!.unsettled())
      this.#group.reportUnsettled(call, this.#keyOf(call.name), this.#claim?.eventKey, this.#host);
  }

  #keyOf(name: string): string {
    return this.#claim?.callKey(name) ?? this.#group.unclaimedKey(this.#host, name);
  }

  #noteFault(name: string, error: unknown): unknown {
    const isOfHandler = error instanceof UnprocessableError || handlerFault.test(String(fieldOf(error, 'code')));
    this.#fault ??= { error: isOfHandler ? error : this.#waiting(name, error) };
    return this.#fault.error;
  }

  #waiting(name: string, cause: unknown): Error {
    const error = waiting(name, cause);
    this.#host.markAsOutage(error, this.#retryAfterMs);
    return error;
  }
}
