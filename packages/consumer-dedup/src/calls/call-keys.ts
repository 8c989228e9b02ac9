import { isEntry } from '../job/batch-plan.ts';
import { callKeyOf } from '../job/handler-call.ts';
import { MessageReader, readSource } from '../job/message-reader.ts';
import { derivationKeyOf } from '../legacy/alias-reader.ts';
import { memoryStore } from '../memory/memory-store.ts';
import type { ConsumedMessage, TopicPartition } from '../model/message.ts';
import { resolveOptions } from '../options.ts';

/** For a consumer without a deduplicator: the keys that its calls would have with the client's default one. Throws for an unusable key. */
export function callKeyReader(groupId: string): (message: ConsumedMessage, at: TopicPartition, name: string) => string {
  // A group ID need not be a valid namespace, and reading uses neither that nor the store.
  const options = { store: memoryStore(), namespace: 'none', onMissingKey: 'use-position' } as const;
  const reader = new MessageReader(resolveOptions(options));
  return (message, at, name) => {
    const read = reader.read(message, readSource(message, at), at, 0);
    if (!isEntry(read)) throw read.error;
    return callKeyOf(groupId, derivationKeyOf(read), name);
  };
}
