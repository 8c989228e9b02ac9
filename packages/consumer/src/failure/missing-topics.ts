import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import type { FailureAction, FailurePolicy } from '../model/failure-policy.ts';

/** The topic does not exist, or its name is invalid. */
export const missingTopicCodes: readonly number[] = [
  protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  protocolErrorCodes.INVALID_TOPIC_EXCEPTION,
];

/** A warning for each of a policy's topics that does not exist. Never rejects: the first write reports what this cannot find out. */
export async function missingTopicWarnings(
  transport: ProtocolTransport,
  { deadLetterTopic, delays = [] }: FailurePolicy<FailureAction>,
): Promise<{ readonly topic: string; readonly warning: string }[]> {
  const topics = [...delays.map(({ topic }) => topic), ...(deadLetterTopic === undefined ? [] : [deadLetterTopic])];
  if (topics.length === 0) return [];
  try {
    const metadata = await transport.metadata(topics, { allowAutoTopicCreation: false });
    return metadata.topics
      .filter(({ errorCode }) => missingTopicCodes.includes(errorCode))
      .map(({ topic }) => ({
        topic,
        warning: `The ${topic === deadLetterTopic ? 'dead-letter' : 'retry'} topic "${topic}" does not exist. Create it: a message that has to go there blocks its partition until then.`,
      }));
  } catch {
    return [];
  }
}
