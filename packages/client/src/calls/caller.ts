import { UnprocessableError } from '@sendonce/consumer';
import { callKeyReader } from '@sendonce/consumer-dedup/internal';
import { type Runtime, reasonOf } from '@sendonce/kafka-protocol/common';
import { type HandlerCall, handlerCalls } from '@sendonce/postgres';
import type { TraceCall } from '../model/call.ts';
import type { Log } from '../model/log.ts';
import { AttemptCalls } from './attempt-calls.ts';
import { misused } from './errors.ts';
import type { CallHost } from './host.ts';

interface Dependencies {
  readonly groupId: string;
  readonly isDeduplicated: boolean;
  readonly trace: TraceCall | undefined;
  readonly log: Log;
  /** The consumer's. */
  readonly runtime: Runtime;
}

/** Gives one consumer's handlers their `call`. */
export class Caller {
  readonly #deps: Dependencies;
  #readKey: ReturnType<typeof callKeyReader> | undefined;
  #hasWarned = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Runs a handler. `host` is `undefined` for a batch. */
  async run<T>(host: CallHost | undefined, handler: (call: (...args: never[]) => Promise<unknown>) => T): Promise<T> {
    if (host === undefined) return handler(refuseInBatch);
    // Now, since `call` may be reached through a queue that runs it in another message's async context.
    const claim = this.#deps.isDeduplicated ? handlerCalls.current() : undefined;
    let calls: AttemptCalls | undefined;
    let hasEnded = false;
    const call = (name: unknown, work: unknown, options?: unknown): Promise<unknown> => {
      if (hasEnded) return Promise.reject(misused('The handler that was given this call has ended. Await every call.'));
      calls ??= this.#callsOf(host, claim);
      return calls.call(name, work, options);
    };
    try {
      let result: T;
      try {
        result = await handler(call);
      } catch (error) {
        await calls?.end({ error });
        throw error;
      }
      if (calls !== undefined) await calls.end(null);
      return result;
    } finally {
      hasEnded = true;
    }
  }

  #callsOf(host: CallHost, claim: HandlerCall | undefined): AttemptCalls {
    const records = claim?.callRecords() ?? null;
    if (records === null) this.#warnOfNoRecords();
    const keyOf = (name: string): string => claim?.callKey(name) ?? this.#unclaimedKey(host, name);
    const { trace, runtime } = this.#deps;
    return new AttemptCalls({ host, records, keyOf, trace, runtime });
  }

  #unclaimedKey({ message, position }: CallHost, name: string): string {
    this.#readKey ??= callKeyReader(this.#deps.groupId);
    try {
      return this.#readKey(message, position, name);
    } catch (cause) {
      throw new UnprocessableError(`The call "${name}" has no key: ${reasonOf(cause)}`, {
        code: 'UNUSABLE_KEY',
        cause,
      });
    }
  }

  #warnOfNoRecords(): void {
    const { groupId, log } = this.#deps;
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    log(
      `Group "${groupId}" does not keep its keys in Postgres, so call() records nothing: whenever a handler runs again, its calls are repeated with the same idempotencyKey. Pass that key to the provider.`,
      { code: 'SENDONCE_CALLS_NOT_RECORDED', groupId },
    );
  }
}

async function refuseInBatch(): Promise<never> {
  throw misused(
    'handleBatch cannot use call: a call belongs to one event, and a batch has other members each time. Use handle, with concurrency for parallel calls.',
  );
}
