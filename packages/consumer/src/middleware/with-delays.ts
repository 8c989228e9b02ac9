import { retryPrefix } from '../failure/dead-letter-record.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import type { ResolvedOptions } from '../options.ts';

/**
 * Rejects messages that another group wrote to this group's retry topic: they failed there, and
 * this group may have handled them long ago. They are dead-lettered with the reason.
 */
export function withDelays(options: ResolvedOptions): ResolvedOptions {
  const { delays, groupId, handle, handleBatch } = options;
  if (delays.length === 0) return options;
  const topics = new Set(delays.map(({ topic }) => topic));
  const check = ({ topic, headers }: ConsumerMessage): void => {
    if (!topics.has(topic)) return;
    const writer = headers.get(`${retryPrefix}group`)?.toString();
    if (writer === groupId) return;
    const who = writer === undefined ? 'an unknown group' : `group "${writer}"`;
    throw new UnprocessableError(
      `The message was written by ${who}, but "${topic}" is a retry topic of group "${groupId}". Give each group its own retry topics.`,
      { code: 'OTHER_GROUP' },
    );
  };
  return {
    ...options,
    handle:
      handle &&
      ((message, context) => {
        check(message);
        return handle(message, context);
      }),
    handleBatch:
      handleBatch &&
      ((messages, context) => {
        for (const message of messages) check(message);
        return handleBatch(messages, context);
      }),
  };
}
