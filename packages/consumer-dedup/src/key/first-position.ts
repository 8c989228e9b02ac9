import type { ConsumedMessage, LogPosition, MessageSource, OriginalTopic, TopicPartition } from '../model/message.ts';
import { positionBeforeReturn, positionIn } from './earlier-positions.ts';
import { originalTopicReader } from './key-scope.ts';

/**
 * A moved message's original position, if it can be trusted. Its position key is built from this.
 */
export type FirstPositionReader = (
  message: ConsumedMessage,
  source: MessageSource,
  at: TopicPartition | undefined,
) => LogPosition | undefined;

export function createFirstPositionReader(
  originalTopics: Readonly<Record<string, OriginalTopic>>,
): FirstPositionReader {
  const originalTopicOf = originalTopicReader(originalTopics);
  return (message, { topic, partition, offset }, at) => {
    if (topic === null || partition === null || offset === null) return undefined;
    const original = originalTopicOf(message, topic, at?.originalTopic);
    if (original !== topic) {
      const first = positionIn(message, original) ?? at?.originalPosition?.(message);
      if (first?.topic === original) return first;
    }
    return positionBeforeReturn(message, { topic, partition, offset, topicId: at?.topicId });
  };
}
