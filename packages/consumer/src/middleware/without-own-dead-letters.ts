import { once } from 'node:events';
import type { MessageContext } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { ResolvedOptions } from '../options.ts';

interface Matches {
  isMatched(topic: string): boolean;
  exclude(topic: string): void;
}

/**
 * A pattern may match a dead-letter topic that the failure policy does not declare, as when it wraps another. Its messages would fail and be
 * dead-lettered again, for ever. The first one ends the subscription to that topic, and stays uncommitted.
 */
export function withoutOwnDeadLetters(options: ResolvedOptions, matches: Matches): ResolvedOptions {
  const { patterns, mayHideDeadLetters, groupId, handle, handleBatch } = options;
  // Any producer can write these headers, so they are trusted only if the policy names no such topic.
  if (patterns.length === 0 || !mayHideDeadLetters) return options;
  const isOwn = ({ topic, headers }: ConsumerMessage): boolean =>
    headers.length > 0 &&
    headers.get('parked-group')?.toString() === groupId &&
    // It may have been copied back to its origin, with all its headers.
    headers.get('parked-topic')?.toString() !== topic &&
    matches.isMatched(topic);
  const refuse = async ({ topic }: ConsumerMessage, { signal }: MessageContext): Promise<void> => {
    matches.exclude(topic);
    if (!signal.aborted) await once(signal, 'abort');
    throw signal.reason;
  };
  return {
    ...options,
    handle: handle && ((message, context) => (isOwn(message) ? refuse(message, context) : handle(message, context))),
    handleBatch:
      handleBatch &&
      ((messages, context) => (messages.some(isOwn) ? refuse(messages[0]!, context) : handleBatch(messages, context))),
  };
}
