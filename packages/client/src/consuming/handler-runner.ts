import { UnprocessableError } from '@sendonce/consumer';
import type { HandlerHost, RunHandler } from '@sendonce/consumer/internal';
import { callKeyReader } from '@sendonce/consumer-dedup/internal';
import { type Runtime, reasonOf } from '@sendonce/kafka-protocol/common';
import { Attempt } from '@sendonce/postgres';
import { AttemptCalls } from '../calls/attempt-calls.ts';
import { misused } from '../calls/errors.ts';
import type { TraceCall } from '../model/call.ts';
import type { Log } from '../model/log.ts';
import type { Publisher } from '../publishing/publisher.ts';

interface Dependencies {
  readonly groupId: string;
  readonly publisher: Publisher;
  readonly isBatch: boolean;
  readonly isDeduplicated: boolean;
  readonly trace: TraceCall | undefined;
  readonly log: Log;
  /** The consumer's. */
  readonly runtime: Runtime;
}

/** Runs one consumer's handlers, each in its attempt, with `publish`, `cancel` and `call`. */
export class HandlerRunner {
  readonly #deps: Dependencies;
  #readKey: ReturnType<typeof callKeyReader> | undefined;
  #hasWarned = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  readonly run: RunHandler = (handler, given, context, host) => {
    const { publisher, isDeduplicated } = this.#deps;
    const claimed = isDeduplicated ? Attempt.current() : null;
    const attempt = claimed ?? new Attempt();
    const headers = host.messages.map((message) => message.headers.slice());
    attempt.headers = () => headers;
    const run = (): Promise<unknown> =>
      publisher.scoped(attempt, context, (own) =>
        this.#withCalls(attempt, host, (call) => handler(given, Object.assign(own, { call }))),
      );
    return claimed === null ? attempt.run(run) : run();
  };

  async #withCalls<T>(
    attempt: Attempt,
    host: HandlerHost,
    handler: (call: (...args: never[]) => Promise<unknown>) => T,
  ): Promise<T> {
    if (this.#deps.isBatch) return handler(refuseInBatch);
    let calls: AttemptCalls | undefined;
    let hasEnded = false;
    const call = (name: unknown, work: unknown, options?: unknown): Promise<unknown> => {
      if (hasEnded) return Promise.reject(misused('The handler that was given this call has ended. Await every call.'));
      calls ??= this.#callsOf(attempt, host);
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

  #callsOf(attempt: Attempt, host: HandlerHost): AttemptCalls {
    const { claim } = attempt;
    const records = claim?.callRecords() ?? null;
    if (records === null) this.#warnOfNoRecords();
    const keyOf = (name: string): string => claim?.callKey(name) ?? this.#unclaimedKey(host, name);
    const { trace, runtime } = this.#deps;
    return new AttemptCalls({ attempt, host, records, keyOf, trace, runtime });
  }

  #unclaimedKey({ messages, position }: HandlerHost, name: string): string {
    this.#readKey ??= callKeyReader(this.#deps.groupId);
    try {
      return this.#readKey(messages[0]!, position, name);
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
