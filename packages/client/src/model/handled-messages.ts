import { AsyncLocalStorage } from 'node:async_hooks';
import type { ConsumerMessage } from '@sendonce/consumer';
import type { HandledHeaders } from '@sendonce/producer-core/transport';

const current = new AsyncLocalStorage<HandledHeaders>();

/** The headers of the messages whose handler is the caller, if any. */
export function handledHeaders(): HandledHeaders | undefined {
  return current.getStore();
}

/** Runs the handler of a message or batch. */
export async function whileHandling<T>(
  messages: ConsumerMessage<unknown> | readonly ConsumerMessage<unknown>[],
  handler: () => Promise<T>,
): Promise<T> {
  let headers = ('headers' in messages ? [messages] : messages).map((message) => message.headers.slice());
  try {
    return await current.run(() => headers, handler);
  } finally {
    // A timer or socket that inherits the context must not retain the messages.
    headers = [];
  }
}
