import { delayedPrefix } from '../failure/dead-letter-record.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import type { ResolvedOptions } from '../options.ts';

/**
 * Refuses what another group wrote to a delay topic of this one: it failed there, and may have been handled here long ago. So it is parked, with
 * the reason.
 */
export function withDelays(options: ResolvedOptions): ResolvedOptions {
  const { delays, groupId, handle, handleBatch } = options;
  if (delays.length === 0) return options;
  const topics = new Set(delays.map(({ topic }) => topic));
  const check = ({ topic, headers }: ConsumerMessage): void => {
    if (!topics.has(topic)) return;
    const writer = headers.get(`${delayedPrefix}group`)?.toString();
    if (writer === groupId) return;
    const who = writer === undefined ? 'nobody’s' : `the group "${writer}"’s`;
    throw new UnprocessableError(
      `It is ${who}, and "${topic}" holds what the group "${groupId}" tries again. Give each group delay topics of its own.`,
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
