import { isEntry } from '../job/batch-plan.ts';
import { callKeyOf } from '../job/handler-call.ts';
import { MessageReader, readSource } from '../job/message-reader.ts';
import { derivationKeyOf } from '../legacy/alias-reader.ts';
import { memoryStore } from '../memory/memory-store.ts';
import type { ConsumedMessage, TopicPartition } from '../model/message.ts';
import { resolveOptions } from '../options.ts';

/**
 * Returns a function that derives the idempotency key of an external call, for a consumer without a deduplicator. The key is the same as
 * with the client's default deduplicator. The function throws if the message's key is unusable.
 */
export function callKeyReader(groupId: string): (message: ConsumedMessage, at: TopicPartition, name: string) => string {
  // The store and the namespace are placeholders, since reading a message's key uses neither. The group ID serves as the namespace in
  // `callKeyOf` below, but is not passed here because it might fail the option's validation.
  const options = { store: memoryStore(), namespace: 'none', onMissingKey: 'use-position' } as const;
  const reader = new MessageReader(resolveOptions(options));
  return (message, at, name) => {
    const read = reader.read(message, readSource(message, at), at, 0);
    if (!isEntry(read)) throw read.error;
    return callKeyOf(groupId, derivationKeyOf(read), name);
  };
}
