import type { ConsumedMessage } from './message.ts';

/**
 * Returns a function that undoes what application code assigns to the message's fields and to a headers object from now on. The handler gets
 * its client's own object, which may be needed again: for another attempt, for its offset, or for a dead-letter topic. Added fields stay.
 */
export function snapshotOf(message: ConsumedMessage): () => void {
  const { topic, partition, offset, timestamp, key, value, headers } = message;
  const entries = headers && !(Symbol.iterator in Object(headers)) ? { ...headers } : null;
  return () => {
    restore(message, { topic, partition, offset, timestamp, key, value, headers });
    if (entries !== null) restore(headers!, entries);
  };
}

function restore(target: object, fields: object): void {
  for (const [name, value] of Object.entries(fields)) {
    // Unlike an assignment, this does not throw for a field that only has a getter.
    if (Reflect.get(target, name) !== value) Reflect.set(target, name, value);
  }
}
