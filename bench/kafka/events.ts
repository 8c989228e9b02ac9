/** Records as services send them: an order in JSON, with a record key and three headers. */
import { randomBytes, randomInt, randomUUID } from 'node:crypto';

export interface EventRecord {
  readonly topic: string;
  readonly key: string;
  readonly value: string;
  readonly headers: Record<string, string>;
}

/** The values repeat only after more bytes than a request holds, so no codec gains from the repetition. */
const distinctBytes = 5_000_000;
const words = 'red blue steel oak desk lamp chair cable large small cotton shirt glass bottle travel case'.split(' ');

const word = (): string => words[randomInt(words.length)]!;
const hex = (bytes: number): string => randomBytes(bytes).toString('hex');
/** V8 keeps a concatenated string in pieces, which Node writes half as fast. */
const flat = (text: string): string => Buffer.from(text).toString();

/** The order has as many lines as fit, and is padded to exactly that size. */
function orderOf(bytes: number): string {
  const at = new Date(Date.now() - randomInt(1e9));
  const order = { type: 'order.placed', id: randomUUID(), customer: randomUUID(), at, lines: [] as object[] };
  for (let size = JSON.stringify(order).length; ;) {
    const line = {
      sku: `SKU-${randomInt(1e6)}`,
      name: `${word()} ${word()} ${word()}`,
      quantity: randomInt(1, 10),
      price: randomInt(1e5),
      currency: 'EUR',
    };
    size += JSON.stringify(line).length + 1;
    if (size > bytes) return JSON.stringify(order).padEnd(bytes);
    order.lines.push(line);
  }
}

/** Returns a function that gives the next record. Each is a new object, because kafka-ts stores the partition in it and would not hash its key again. */
export function eventsOf(topic: string, valueBytes: number): () => EventRecord {
  const events = Array.from({ length: Math.ceil(distinctBytes / valueBytes) }, () => ({
    key: flat(randomUUID()),
    value: flat(orderOf(valueBytes)),
    id: flat(randomUUID()),
    traceparent: flat(`00-${hex(16)}-${hex(8)}-00`),
  }));
  let at = 0;
  return () => {
    const { key, value, id, traceparent } = events[at++ % events.length]!;
    return { topic, key, value, headers: { 'idempotency-key': id, 'content-type': 'application/json', traceparent } };
  };
}
