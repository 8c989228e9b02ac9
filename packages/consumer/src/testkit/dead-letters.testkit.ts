import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { type ConsumerMessage, messagesOf, type ReplayDeadLettersOptions, replayDeadLetters } from '../index.ts';
import { TopicReader } from '../operations/topics/topic-reader.ts';
import type { SimulatedGroup } from './simulated-group.testkit.ts';

/** Returns the committed messages of a topic that no earlier call of this function has returned. */
export async function readAll({ cluster, runtime }: SimulatedGroup, topic: string): Promise<ConsumerMessage[]> {
  const options = { transport: cluster.transport(), groupId: `${topic}.reader`, topics: [topic], runtime };
  const messages: ConsumerMessage[] = [];
  for await (const message of messagesOf({ ...options, untilEnd: true })) messages.push(message);
  return messages;
}

/** Returns all committed records of a topic, partition by partition, including replays that are addressed to any group. */
export async function recordsIn({ cluster, runtime }: SimulatedGroup, topic = 'payments'): Promise<ConsumerMessage[]> {
  const transport = cluster.transport();
  await transport.connect();
  const reader = new TopicReader({ transport, runtime }, topic);
  const records: ConsumerMessage[] = [];
  for await (const page of reader.pages(await reader.ranges())) records.push(...page);
  await transport.close();
  return records;
}

/** Makes the creation of topics fail, so that a replay has no resolutions topic. */
export function forbidNewTopics({ cluster }: SimulatedGroup): { cancel(): void } {
  return cluster.faults.injectError(protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, {
    api: 'createTopics',
    times: 1_000,
  });
}

/** Runs `replayDeadLetters` on a dead-letter topic of the group's cluster. */
export async function returnFrom(
  { cluster, runtime }: SimulatedGroup,
  topic: string,
  select?: ReplayDeadLettersOptions['select'],
  more: Partial<ReplayDeadLettersOptions> = {},
) {
  await using producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'return' });
  return await replayDeadLetters({
    transport: cluster.transport(),
    producer,
    topic,
    runtime,
    select,
    logger: () => {},
    ...more,
  });
}
