import type { RetryTopic } from '@sendonce/consumer';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import type { Topics } from '../kafka/topics.ts';
import type { Log } from '../model/log.ts';

/** Kafka's default retention, which here must begin when a message is due. */
const weekMs = 604_800_000;

/** Numbered, so that a changed delay strands no message. */
const nameOf = (groupId: string, index: number): string => `${groupId}.retry-${index + 1}`;

export function retryTopicsOf(groupId: string, delaysMs: readonly number[]): readonly RetryTopic[] {
  return delaysMs.map((afterMs, index) => ({ topic: nameOf(groupId, index), afterMs }));
}

export function topicsFor(retryTopics: readonly RetryTopic[]): Topics {
  return Object.fromEntries(
    retryTopics.map(({ topic, afterMs }) => [
      topic,
      { config: { 'cleanup.policy': 'delete', 'retention.ms': Math.ceil(afterMs) + weekMs } },
    ]),
  );
}

/** After `retryDelaysMs` was shortened, messages may still wait in a topic that is no longer read. Never rejects. */
export async function warnOfUnreadRetryTopic(
  transport: ProtocolTransport,
  groupId: string,
  inUse: number,
  log: Log,
): Promise<void> {
  const topic = nameOf(groupId, inUse);
  const found = await transport.metadata([topic], { allowAutoTopicCreation: false }).catch(() => null);
  if (found?.topics[0]?.errorCode !== protocolErrorCodes.NONE) return;
  log(
    `Retry topic "${topic}" exists, but retryDelaysMs has no delay for it, so messages in it are not handled. Restore the delay until the topic is drained, then delete the topic.`,
    { code: 'SENDONCE_UNREAD_RETRY_TOPIC', groupId, topic },
  );
}
