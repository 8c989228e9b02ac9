import { fieldOf } from '@sendonce/foundation';

/** With one of these events, a client of ioredis or node-redis shows that its next command may reach another server. */
const events = ['close', 'reconnecting', 'end', '+node'];

/** A client's stores share its counter, since a store is never closed and so could not remove listeners of its own. */
const counters = new WeakMap<object, () => number>();

/** Returns a function whose result grows with each of the client's reconnections. It is constant for a wrapper that emits no events. */
export function reconnectionsOf(client: object): () => number {
  const known = counters.get(client);
  if (known !== undefined) return known;
  let count = 0;
  const on = fieldOf(client, 'on');
  if (typeof on === 'function') for (const event of events) on.call(client, event, () => count++);
  const counter = (): number => count;
  counters.set(client, counter);
  return counter;
}
