import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProtocolTransport, TopicMetadata } from '@sendonce/kafka-protocol/transport';
import type { FailurePolicy } from '../model/failure-policy.ts';

/** The error codes which mean that a topic does not exist, or that its name is invalid. */
const missingTopicCodes: readonly number[] = [
  protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  protocolErrorCodes.INVALID_TOPIC_EXCEPTION,
];

/** Returns the metadata of those of `topics` that exist, by topic name. */
export async function existingTopics(
  transport: ProtocolTransport,
  topics: Iterable<string>,
): Promise<ReadonlyMap<string, TopicMetadata>> {
  const metadata = await transport.metadata([...topics], { allowAutoTopicCreation: false });
  const existing = metadata.topics.filter(({ errorCode }) => !missingTopicCodes.includes(errorCode));
  return new Map(existing.map((each) => [each.topic, each]));
}

/**
 * Returns a warning for each retry or dead-letter topic of the policy that does not exist. Never rejects: if the lookup fails, the first
 * write to a missing topic reports the problem.
 */
export async function missingTopicWarnings(
  transport: ProtocolTransport,
  { deadLetterTopic, delays = [] }: FailurePolicy,
): Promise<{ readonly topic: string; readonly warning: string }[]> {
  const topics = [...delays.map(({ topic }) => topic), ...(deadLetterTopic === undefined ? [] : [deadLetterTopic])];
  if (topics.length === 0) return [];
  const existing = await existingTopics(transport, topics).catch(() => null);
  return topics
    .filter((topic) => existing?.has(topic) === false)
    .map((topic) => ({
      topic,
      warning: `The ${topic === deadLetterTopic ? 'dead-letter' : 'retry'} topic "${topic}" does not exist. Create it${topic === deadLetterTopic ? ' with retention.ms=-1' : ''}, for example with ensureTopics: a message that has to go there blocks its partition until then.`,
    }));
}
