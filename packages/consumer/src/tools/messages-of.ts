import { platformRuntime } from '@sendonce/producer-core/transport';
import { createConsumer } from '../consumer.ts';
import type { FailurePolicy } from '../model/failure-policy.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { fieldOf, messageOf } from '../model/thrown.ts';
import { nameOf } from '../model/topic-partition.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import type { ConsumerOptions } from '../options.ts';
import { Alarm } from '../time/alarm.ts';
import { hasReached } from './reading-to-end.ts';

export interface MessagesOfOptions<Value = Buffer | null>
  extends Omit<
    ConsumerOptions<unknown, unknown, never, Value>,
    'handle' | 'handleBatch' | 'maxBatchMessages' | 'concurrency' | 'dedup' | 'transactions' | 'onFailure'
  > {
  /**
   * Ends after the last message that existed when the loop began, instead of waiting for more.
   * @defaultValue `false`
   */
  readonly untilEnd?: boolean | undefined;
}

/** A message that the loop has not finished yet. */
interface Offered<Value> {
  readonly message: ConsumerMessage<Value>;
  readonly handled: () => void;
}

const checkEveryMs = 100;

/**
 * Iterates over messages, for scripts: `for await (const message of messagesOf({ … }))`. A message
 * counts as handled when the loop requests the next one. Leaving the loop closes the consumer, and
 * the current message is redelivered.
 * @throws {UnprocessableError} with `decode`, at an invalid value, which is not committed.
 */
export function messagesOf<Value = Buffer | null>(
  options: MessagesOfOptions<Value>,
): AsyncGenerator<ConsumerMessage<Value>, void, undefined>;
/** Without `decode`. As the last signature, it keeps values as bytes in `ReturnType<typeof messagesOf>`. */
export function messagesOf(options: MessagesOfOptions): AsyncGenerator<ConsumerMessage, void, undefined>;
export async function* messagesOf<Value>({
  untilEnd = false,
  ...options
}: MessagesOfOptions<Value>): AsyncGenerator<ConsumerMessage<Value>, void, undefined> {
  const alarm = new Alarm(options.runtime ?? platformRuntime);
  const offered: (Offered<Value> | UnprocessableError)[] = [];
  const onInvalidValue: FailurePolicy = ({ message, error }) => {
    const what = `Cannot decode offset ${message.offset} of ${nameOf(message)}: ${messageOf(error)}`;
    offered.push(new UnprocessableError(what, { code: String(fieldOf(error, 'code')), cause: error }));
    alarm.ring();
    return { outcome: 'retry' };
  };
  const consumer = await createConsumer({
    ...options,
    onFailure: options.decode === undefined ? undefined : onInvalidValue,
    handle: (message) =>
      new Promise<void>((resolve) => {
        offered.push({ message, handled: resolve });
        alarm.ring();
      }),
  });
  try {
    const ends = new Map<string, number>();
    if (untilEnd) {
      await consumer.ready();
      for (const partition of await consumer.lag()) ends.set(nameOf(partition), Number(partition.end));
    }
    for (;;) {
      const next = offered.shift();
      if (next instanceof UnprocessableError) throw next;
      if (next !== undefined) {
        yield next.message;
        next.handled();
      } else if (untilEnd && hasReached(ends, consumer.health())) return;
      else await alarm.wait(untilEnd ? checkEveryMs : undefined);
    }
  } finally {
    await consumer.close({ timeoutMs: 0 });
  }
}
