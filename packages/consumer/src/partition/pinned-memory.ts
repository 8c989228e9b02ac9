import { type ConsumerMessage, MessageHeaders } from '../model/message.ts';

/** Sums `measure` over the keys, values and header values of the messages. */
function sumOf(messages: readonly ConsumerMessage[], measure: (bytes: Buffer) => number): number {
  let sum = 0;
  for (const { key, value, headers } of messages) {
    if (key !== null) sum += measure(key);
    if (value !== null) sum += measure(value);
    for (const [, bytes] of headers) if (bytes !== null) sum += measure(bytes);
  }
  return sum;
}

export function sizeOf(messages: readonly ConsumerMessage[]): number {
  return sumOf(messages, ({ length }) => length);
}

/** Returns how much memory the messages keep alive. A key or value that is a view of a batch keeps the whole batch alive. */
export function pinnedBytesOf(messages: readonly ConsumerMessage[]): number {
  const seen = new Set<ArrayBufferLike>();
  return sumOf(messages, ({ buffer }) => (seen.size < seen.add(buffer).size ? buffer.byteLength : 0));
}

/**
 * What V8 needs for a queued or copied message beyond its bytes, on and off the heap. These are measured values, rounded up: a small
 * message takes ten times its size or more.
 */
const overheadBytes = { message: 800, headerList: 200, header: 250 };

/** Returns the memory of a message's objects and of the buffers that it keeps alive, assuming that no other message shares those. */
export function memoryOf(message: ConsumerMessage): number {
  return pinnedBytesOf([message]) + overheadOf(message);
}

export function overheadOf({ headers }: ConsumerMessage): number {
  if (headers.length === 0) return overheadBytes.message;
  let bytes = overheadBytes.message + overheadBytes.headerList;
  for (const [name] of headers) bytes += overheadBytes.header + 2 * name.length;
  return bytes;
}

/** Returns copies of the messages that do not keep their batch alive, or `null` if copying would not save more than half of the memory. */
export function detached(messages: readonly ConsumerMessage[]): ConsumerMessage[] | null {
  const size = sizeOf(messages);
  if (2 * size >= pinnedBytesOf(messages)) return null;
  const memory = Buffer.allocUnsafeSlow(size);
  let end = 0;
  const own = (bytes: Buffer | null): Buffer | null => {
    if (bytes === null) return null;
    memory.set(bytes, end);
    end += bytes.length;
    return memory.subarray(end - bytes.length, end);
  };
  return messages.map((message) => {
    const headers = message.headers.length === 0 ? message.headers : new MessageHeaders();
    for (const [name, bytes] of message.headers) headers.push([name, own(bytes)]);
    return { ...message, key: own(message.key), value: own(message.value), headers };
  });
}
