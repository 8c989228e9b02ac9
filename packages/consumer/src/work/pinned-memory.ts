import { type ConsumerMessage, MessageHeaders } from '../model/message.ts';
import { withOwnMemory } from '../partition/fetched-batch.ts';

function buffersOf(messages: readonly ConsumerMessage[]): Buffer[] {
  const all = messages.flatMap(({ key, value, headers }) => [key, value, ...headers.map(([, bytes]) => bytes)]);
  return all.filter((bytes) => bytes !== null);
}

/** The memory that these messages keep alive. A view of a batch keeps all of it. */
export function pinnedBytesOf(messages: readonly ConsumerMessage[]): number {
  const allocations = new Set(buffersOf(messages).map(({ buffer }) => buffer));
  return [...allocations].reduce((sum, { byteLength }) => sum + byteLength, 0);
}

/** Copies that do not keep their batch alive; `null` if they would save less than half. */
export function detached(messages: readonly ConsumerMessage[]): ConsumerMessage[] | null {
  if (2 * buffersOf(messages).reduce((sum, { length }) => sum + length, 0) >= pinnedBytesOf(messages)) return null;
  const own = (bytes: Buffer | null): Buffer | null => bytes && withOwnMemory(bytes);
  return messages.map((message) => {
    const headers = new MessageHeaders();
    for (const [name, bytes] of message.headers) headers.push([name, own(bytes)]);
    return { ...message, key: own(message.key), value: own(message.value), headers };
  });
}
