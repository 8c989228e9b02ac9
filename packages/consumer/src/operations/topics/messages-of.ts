import { type AnyErrorCode, fieldOf, messageOf, platformRuntime } from '@sendonce/foundation';
import { createConsumer } from '../../consumer.ts';
import type { FailurePolicy } from '../../model/failure-policy.ts';
import type { MessageContext } from '../../model/handler.ts';
import type { ConsumerMessage } from '../../model/message.ts';
import { nameOf } from '../../model/topic-partition.ts';
import { UnprocessableError } from '../../model/unprocessable-error.ts';
import { type ConsumerOptions, resolveOptions } from '../../options.ts';
import { handlerIdentity } from '../../store/neighbours.ts';
import { Condition } from '../../time/condition.ts';
import { ReadingToEnd, runningHealth } from './reading-to-end.ts';

/** The options of `messagesOf`: those of `createConsumer`, except the ones that concern a handler. */
export interface MessagesOfOptions<Value = Buffer | null>
  extends Omit<
    ConsumerOptions<unknown, unknown, never, Value>,
    | 'handle'
    | 'handleBatch'
    | 'maxBatchMessages'
    | 'concurrency'
    | 'holdKeys'
    | 'dedup'
    | 'messagesPerTransaction'
    | 'transactions'
    | 'onFailure'
  > {
  /**
   * Ends the loop after the last record that existed when it began. Later records are left for the next run.
   * @defaultValue `false`
   */
  readonly untilEnd?: boolean | undefined;
}

/** A message that the consumer has handed to the caller's loop. The consumer's handler waits until `handled` is called. */
interface Offered<Value> {
  readonly message: ConsumerMessage<Value>;
  readonly handled: () => void;
}

interface Invalid {
  readonly message: ConsumerMessage;
  readonly error: UnprocessableError;
}

const checkEveryMs = 100;
const idleCheckEveryMs = 5_000;

/**
 * Reads a topic's records in a `for await` loop, for scripts.
 *
 * A record counts as handled when the loop asks for the next one. Leaving the loop closes the consumer, and the current record is
 * delivered again.
 *
 * Offsets are committed under `groupId`. To read the topic from its beginning again, use a new `groupId`.
 * @throws {UnprocessableError} with `decode`, at an invalid value, which is not committed.
 * @throws {SendonceError} with `untilEnd`, if for 30 s none of the topics exists or their end offsets cannot be found.
 */
export async function* messagesOf<Value = Buffer | null>({
  untilEnd = false,
  ...options
}: MessagesOfOptions<Value>): AsyncGenerator<ConsumerMessage<Value>, void, undefined> {
  const wakeUp = new Condition(options.runtime ?? platformRuntime);
  const offered: (Offered<Value> | Invalid)[] = [];
  const onInvalidValue: FailurePolicy = ({ message, error }) => {
    const what = `Cannot decode offset ${message.offset} of ${nameOf(message)}: ${messageOf(error)}`;
    offered.push({
      message,
      error: new UnprocessableError(what, { code: String(fieldOf(error, 'code')) as AnyErrorCode, cause: error }),
    });
    wakeUp.notify();
    return { outcome: 'retry' };
  };
  const handle = (message: ConsumerMessage<Value>, { signal }: MessageContext) =>
    new Promise<void>((resolve, reject) => {
      // A message that the loop has not reached must not delay a rebalance, or be delivered after it.
      const withdraw = (): void => {
        if (!offered.includes(offer)) return;
        offered.splice(offered.indexOf(offer), 1);
        reject(signal.reason);
      };
      const handled = (): void => {
        signal.removeEventListener('abort', withdraw);
        resolve();
      };
      const offer = { message, handled };
      signal.addEventListener('abort', withdraw, { once: true });
      offered.push(offer);
      wakeUp.notify();
    });
  // The bodies of two loops cannot be compared, so all loops count as one handler.
  Reflect.set(handle, handlerIdentity, messagesOf);
  const given = { ...options, onFailure: options.decode === undefined ? undefined : onInvalidValue, handle };
  const consumer = await createConsumer(given);
  try {
    const reading = untilEnd ? await ReadingToEnd.start(consumer, resolveOptions(given)) : null;
    for (;;) {
      const next = offered.shift();
      if (next === undefined) {
        if (await reading?.isOver()) return;
        if (offered.length === 0) await wakeUp.wait(untilEnd ? checkEveryMs : idleCheckEveryMs);
        if (offered.length === 0) runningHealth(consumer);
        continue;
      }
      const isWanted = !(await reading?.stopsAt(next.message));
      if ('error' in next) {
        if (isWanted) throw next.error;
        continue;
      }
      if (isWanted) yield next.message;
      next.handled();
    }
  } finally {
    await consumer.close({ timeoutMs: 0 });
  }
}
