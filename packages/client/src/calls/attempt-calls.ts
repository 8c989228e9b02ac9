import { setMaxListeners } from 'node:events';
import { UnprocessableError } from '@sendonce/consumer';
import type { HandlerHost } from '@sendonce/consumer/internal';
import { type Runtime, reasonOf } from '@sendonce/kafka-protocol/common';
import { callback, duration, fail, readOptions } from '@sendonce/kafka-protocol/option-reader';
import type { Attempt, CallRecords } from '@sendonce/postgres';
import type { CallContext, TraceCall } from '../model/call.ts';
import { watched } from '../publishing/watched.ts';
import { isRetriable, misused, timedOut, waiting, withCauses } from './errors.ts';
import { decodeResult, encodeResult } from './result.ts';

interface Dependencies {
  readonly attempt: Attempt;
  readonly host: HandlerHost;
  /** `null` without Postgres. */
  readonly records: CallRecords | null;
  readonly trace: TraceCall | undefined;
  readonly runtime: Runtime;
  keyOf(name: string): string;
}

interface OneCall {
  readonly name: string;
  readonly timeoutMs: number;
  work(context: CallContext): unknown;
  /** For `health()`. */
  description: string;
  wasRecorded: boolean;
}

const validName = /^[^\p{Cc}\p{Cs}]{1,128}$/u;
const optionReaders = { timeoutMs: duration(30_000, { minMs: 1, maxMs: 2 ** 31 - 1 }) };
const firstRecordBackoffMs = 50;
const longestRecordBackoffMs = 2_000;

/** The calls of one run of a handler. */
export class AttemptCalls {
  readonly #deps: Dependencies;
  /** Of the calls that are running or have succeeded. */
  readonly #names = new Set<string>();
  readonly #checks: (() => Promise<unknown>)[] = [];
  /** The names of the calls that have failed with these errors. */
  readonly #retriable = new Map<unknown, string>();
  /** Set when a call was held up on our side. A handler that catches that must not commit as if the provider had refused. */
  #interruption: Error | null = null;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    // Each of a partition's concurrent calls listens.
    setMaxListeners(0, deps.host.abandoned);
  }

  call(name: unknown, work: unknown, options: unknown = {}): Promise<unknown> {
    const { promise, check } = watched(this.#start(name, work, options));
    this.#checks.push(check);
    return promise;
  }

  /**
   * Called when the handler has ended, with its failure or `null`. Waits for its calls, so that another attempt does not overlap them, and
   * throws what the attempt fails with, if anything.
   */
  async end(ofHandler: { readonly error: unknown } | null): Promise<void> {
    let failure = ofHandler;
    for (const check of this.#checks) {
      await check().catch((error: unknown) => {
        failure ??= { error };
      });
    }
    const outage = this.#interruption ?? (failure && this.#outageBehind(failure.error));
    if (outage !== null) {
      this.#deps.host.markAsOutage(outage);
      throw outage;
    }
    if (failure !== null) throw failure.error;
  }

  #outageBehind(error: unknown): Error | null {
    if (this.#retriable.size === 0 || error instanceof UnprocessableError) return null;
    const cause = withCauses(error).find((each) => this.#retriable.has(each));
    return cause === undefined ? null : waiting(this.#retriable.get(cause)!, error);
  }

  async #start(name: unknown, work: unknown, options: unknown): Promise<unknown> {
    const { host, records, trace } = this.#deps;
    if (typeof name !== 'string' || !validName.test(name))
      return fail('name', 'the name of the call: 1 to 128 characters, without control characters', name);
    const call: OneCall = {
      name,
      work: callback<OneCall['work']>('({ idempotencyKey, signal }) => …')(work, 'work'),
      ...readOptions<{ timeoutMs: number }>('call', options as object, optionReaders),
      description: `The call "${name}" has not returned`,
      wasRecorded: false,
    };
    if (records?.isTooLate) {
      throw misused(
        `The call "${name}" comes after the handler's first statement or publish, and would hold its transaction open. Make all calls first, and read what they need through the pool. Or publish an event whose handler makes this call.`,
      );
    }
    if (this.#names.has(name)) {
      throw misused(
        `The handler made two calls named "${name}", which would share one key and one result. Give each its own name, such as "${name} " + item.id.`,
      );
    }
    this.#names.add(name);
    host.running.add(call);
    const run = (): Promise<string | null> => (records === null ? this.#invoke(call) : this.#invokeOnce(call, records));
    try {
      return decodeResult(await (trace === undefined ? run() : trace(name, run, () => call.wasRecorded)));
    } catch (error) {
      this.#names.delete(name);
      throw error;
    } finally {
      host.running.delete(call);
    }
  }

  #invokeOnce(call: OneCall, records: CallRecords): Promise<string | null> {
    return records.during(async (finding) => {
      const found = await finding.catch((error: unknown) => this.#interrupt(call, error));
      call.wasRecorded = found.has(call.name);
      return call.wasRecorded ? (found.get(call.name) ?? null) : this.#record(call, await this.#invoke(call), records);
    });
  }

  /** Waits for the function even after its signal has aborted: many SDKs take none, and a late result is still worth recording. */
  async #invoke(call: OneCall): Promise<string | null> {
    const { name, work, timeoutMs } = call;
    const { host, runtime } = this.#deps;
    const { abandoned } = host;
    if (abandoned.aborted) this.#interrupt(call, abandoned.reason);
    const idempotencyKey = this.#deps.keyOf(name);
    const controller = new AbortController();
    const { signal } = controller;
    const abandon = (): void => controller.abort(abandoned.reason);
    const timer = runtime.schedule(timeoutMs, () => controller.abort(timedOut(name, timeoutMs)));
    abandoned.addEventListener('abort', abandon);
    let result: unknown;
    try {
      result = await this.#deps.attempt.runCall(() => work({ idempotencyKey, signal }));
    } catch (thrown) {
      if (abandoned.aborted) this.#interrupt(call, thrown);
      // Each library has its own error for an aborted request.
      const error: unknown = signal.aborted && !(thrown instanceof UnprocessableError) ? signal.reason : thrown;
      if (isRetriable(error)) this.#retriable.set(error, name);
      throw error;
    } finally {
      runtime.cancel(timer);
      abandoned.removeEventListener('abort', abandon);
    }
    return encodeResult(name, result);
  }

  /** Only this process has the result, so it waits out an outage of the database for as long as it has the partition. */
  async #record(call: OneCall, json: string | null, records: CallRecords): Promise<string | null> {
    const { abandoned } = this.#deps.host;
    const description = `The call "${call.name}" waits for Postgres to record its result`;
    call.description = description;
    for (let backoffMs = firstRecordBackoffMs; ; backoffMs = Math.min(2 * backoffMs, longestRecordBackoffMs)) {
      try {
        return await records.record(call.name, json);
      } catch (error) {
        if (abandoned.aborted) this.#interrupt(call, error);
        call.description = `${description} (${reasonOf(error)})`;
        await this.#pause(backoffMs);
      }
    }
  }

  /** Ends early when the partition is abandoned. */
  #pause(delayMs: number): Promise<void> {
    const { host, runtime } = this.#deps;
    return new Promise((resolve) => {
      const end = (): void => {
        runtime.cancel(timer);
        host.abandoned.removeEventListener('abort', end);
        resolve();
      };
      const timer = runtime.schedule(delayMs, end);
      host.abandoned.addEventListener('abort', end);
    });
  }

  #interrupt({ name }: OneCall, cause: unknown): never {
    const error = waiting(name, cause);
    this.#interruption ??= error;
    throw error;
  }
}
