import type { LogPosition } from '../model/message.ts';
import { createKeyReader, positionKey } from './key.ts';
import { createKeyScope } from './key-scope.ts';

const readKey = createKeyReader('record-key');

/**
 * Returns the stored keys under which a tool should look for an idempotency key, or for the position of a message that has no idempotency key. The
 * list has two entries, one for `scope: 'topic'` and one for `scope: 'namespace'`, and neither includes a tenant. It is empty for a blank
 * key.
 */
export function storedKeysOf(topic: string, key: Uint8Array | LogPosition): Buffer[] {
  const message = { key: key instanceof Uint8Array ? key : null, value: null };
  const own = key instanceof Uint8Array ? readKey(message) : positionKey(key, key.topicId);
  if (own === null) return [];
  return (['topic', 'namespace'] as const).map((scope) =>
    createKeyScope({ scope, tenant: undefined, originalTopics: {} })(own, message, topic),
  );
}
