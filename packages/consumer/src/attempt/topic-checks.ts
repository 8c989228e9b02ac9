import { once } from 'node:events';
import { retryPrefix } from '../failure/dead-letter-record.ts';
import { treatmentOf } from '../failure/matched-copies.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { matchesAny } from '../model/patterns.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Delivery } from './delivery.ts';
import type { AttemptParts } from './parts.ts';

/**
 * Rejects messages in a retry topic that come from another group, or from a topic that this consumer does not read. They fail with an
 * `UnprocessableError`, so they are dead-lettered with the reason.
 */
export function checkRetries({ partition, messages }: Delivery, options: ResolvedOptions): void {
  if (!options.delays.some(({ topic }) => topic === partition.topic)) return;
  for (const message of messages) {
    checkGroup(message, options);
    checkSource(message, options);
  }
}

/** Rejects a message that another group wrote to the retry topic. It failed in that group, and this group may have handled it long ago. */
function checkGroup({ topic, headers }: ConsumerMessage, { groupId }: ResolvedOptions): void {
  const writer = headers.get(`${retryPrefix}group`)?.toString();
  if (writer === groupId) return;
  const who = writer === undefined ? 'an unknown group' : `group "${writer}"`;
  throw new UnprocessableError(
    `The message was written by ${who}, but "${topic}" is a retry topic of group "${groupId}". Give each group its own retry topics.`,
    { code: 'OTHER_GROUP' },
  );
}

/**
 * Rejects a message whose original topic this consumer does not read. That happens if the members of a group subscribe to different topics,
 * since any of them may be assigned a retry topic's partition.
 */
function checkSource({ topic, sourceTopic = topic }: ConsumerMessage, options: ResolvedOptions): void {
  const { topics, patterns, groupId } = options;
  if (topics.includes(sourceTopic) || matchesAny(patterns, sourceTopic)) return;
  throw new UnprocessableError(
    `The message in retry topic "${topic}" is from "${sourceTopic}", which this member of group "${groupId}" does not consume. Give all members that share retry topics the same topics, then replay it.`,
    { code: 'OTHER_TOPIC' },
  );
}

/** Whether a pattern has matched a topic with the group's own dead letters or retries (see `failure/matched-copies.ts`). */
export function hasOwnDeadLetter({ messages }: Delivery, options: ResolvedOptions): boolean {
  return options.patterns.length > 0 && messages.some((message) => treatmentOf(message, options) === 'leave');
}

/** Ends the subscription to the delivery's topic. Its messages stay uncommitted. */
export async function leaveTopic(
  { partition: { topic, signal } }: Delivery,
  { subscription }: AttemptParts,
): Promise<void> {
  subscription.exclude(topic);
  if (!signal.aborted) await once(signal, 'abort');
  throw signal.reason;
}
