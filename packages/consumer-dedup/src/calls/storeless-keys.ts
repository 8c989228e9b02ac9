/** Derives idempotency keys for a consumer without a deduplicator, from the key that the client's default deduplicator would read. */
import { hash } from 'node:crypto';
import { isEntry } from '../job/batch-plan.ts';
import { callKeyOf, nextEventKey } from '../job/handler-call.ts';
import { MessageReader, readSource } from '../job/message-reader.ts';
import { memoryStore } from '../memory/memory-store.ts';
import type { ConsumedMessage, TopicPartition } from '../model/message.ts';
import { resolveOptions } from '../options.ts';

/** Returns a function that derives the idempotency key of an external call. The function throws if the message's key is unusable. */
export function callKeyReader(groupId: string): (message: ConsumedMessage, at: TopicPartition, name: string) => string {
  const reader = defaultReader();
  return (message, at, name) => {
    const read = reader.read(message, readSource(message, at), at, 0);
    if (!isEntry(read)) throw read.error;
    return callKeyOf(groupId, read.key, name);
  };
}

/** Derives the idempotency key of a message's next event for `subject`, or returns `null` if the message's own key is unusable. */
export type NextKey = (subject: string) => string | null;

/** Returns a function that starts the series of a message's event keys, for one run of its handler. */
export function eventKeyReader(groupId: string): (message: ConsumedMessage, at: TopicPartition) => NextKey {
  const reader = defaultReader();
  return (message, at) => {
    const read = reader.read(message, readSource(message, at), at, 0);
    if (!isEntry(read)) return () => null;
    // Without a store, nothing reports two different events under one key as a conflict. Their values keep their own events apart.
    const digest = hash('sha256', message.value ?? '', 'base64');
    const counts = new Map<string, number>();
    return (subject) => nextEventKey(counts, groupId, read.key, `${digest} ${subject}`);
  };
}

function defaultReader(): MessageReader {
  // The store and the namespace are placeholders, since reading a message's key uses neither. The group ID serves as the namespace of
  // derived keys, but is not passed here because it might fail the option's validation.
  const options = {
    store: memoryStore(),
    namespace: 'none',
    onMissingKey: 'use-position',
    fingerprint: false,
  } as const;
  return new MessageReader(resolveOptions(options));
}
