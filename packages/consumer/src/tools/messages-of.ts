import { platformRuntime } from '@sendonce/producer-core/transport';
import { createConsumer } from '../consumer.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { nameOf } from '../model/topic-partition.ts';
import type { ConsumerOptions } from '../options.ts';
import { Alarm } from '../time/alarm.ts';
import { hasReached } from './reading-to-end.ts';

export interface MessagesOfOptions
  extends Omit<
    ConsumerOptions,
    'handle' | 'handleBatch' | 'maxBatchMessages' | 'concurrency' | 'dedup' | 'transactions' | 'onFailure'
  > {
  /**
   * Ends after the last message that existed when the loop began, instead of waiting for more.
   * @defaultValue `false`
   */
  readonly untilEnd?: boolean | undefined;
}

/** A message that the loop has not finished yet. */
interface Offered {
  readonly message: ConsumerMessage;
  readonly handled: () => void;
}

const checkEveryMs = 100;

/**
 * Iterates over messages, for scripts: `for await (const message of messagesOf({ … }))`. A message
 * counts as handled when the loop requests the next one. Leaving the loop closes the consumer, and
 * the current message is redelivered.
 */
export async function* messagesOf({
  untilEnd = false,
  ...options
}: MessagesOfOptions): AsyncGenerator<ConsumerMessage, void, undefined> {
  const alarm = new Alarm(options.runtime ?? platformRuntime);
  const offered: Offered[] = [];
  const consumer = await createConsumer({
    ...options,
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
