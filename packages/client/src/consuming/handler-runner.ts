import type { HandlerHost, RunHandler } from '@sendonce/consumer/internal';
import { allEnded } from '@sendonce/kafka-protocol/common';
import { Attempt } from '@sendonce/postgres';
import { AttemptCalls, type Thrown } from '../calls/attempt-calls.ts';
import { afterEnd } from '../calls/errors.ts';
import type { GroupCalls } from '../calls/group-calls.ts';
import type { Publisher } from '../publishing/publisher.ts';

/** Runs one consumer's handlers, each in its attempt, with `publish`, `cancel` and `call`. */
export function handlerRunner(publisher: Publisher, group: GroupCalls, isDeduplicated: boolean): RunHandler {
  return (handler, given, context, host) => {
    const claimed = isDeduplicated ? Attempt.current() : null;
    const attempt = claimed ?? new Attempt();
    attempt.headers = headersOf(host);
    attempt.topic = host.messages[0]?.sourceTopic ?? null;
    const run = (): Promise<unknown> =>
      publisher
        .scoped(attempt, context, (own) =>
          withCalls(group, attempt, host, async (call) => {
            const result = await handler(given, Object.assign(own, { call }));
            // A batch handler's `messages.map(async …)` is part of its attempt.
            if (Array.isArray(given) && Array.isArray(result)) await allEnded(result);
            return result;
          }),
        )
        .catch((error: unknown) => Promise.reject(publisher.failureOf(attempt, error)));
    return claimed === null ? attempt.run(run) : run();
  };
}

function headersOf({ messages }: HandlerHost): () => unknown {
  const headers = messages.map((message) => message.headers.slice());
  return () => headers;
}

async function withCalls(
  group: GroupCalls,
  attempt: Attempt,
  host: HandlerHost,
  handler: (call: AttemptCalls['call']) => unknown,
): Promise<unknown> {
  // An earlier run's records must be accounted for even if this one makes no call.
  let calls = attempt.claim?.callRecords?.found?.size ? new AttemptCalls(group, attempt, host) : null;
  let hasEnded = false;
  const call: AttemptCalls['call'] = (name, work, options) => {
    if (hasEnded && calls === null) return Promise.reject(afterEnd());
    calls ??= new AttemptCalls(group, attempt, host);
    return calls.call(name, work, options);
  };
  let failure: Thrown | null = null;
  try {
    return await handler(call);
  } catch (error) {
    failure = { error };
    throw error;
  } finally {
    hasEnded = true;
    if (calls !== null) await calls.end(failure);
  }
}
