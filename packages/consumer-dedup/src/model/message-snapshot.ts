import type { ConsumedMessage } from './message.ts';

/**
 * Saves a message's fields and its headers object, and returns a function that restores them. The handler receives the Kafka client's own
 * message object and may modify it, but the original is needed again for a retry, for its offset, or for a dead-letter topic. Fields that
 * the handler has added are not removed.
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
    // Unlike an assignment, `Reflect.set` does not throw for a field that only has a getter.
    if (Reflect.get(target, name) !== value) Reflect.set(target, name, value);
  }
}
