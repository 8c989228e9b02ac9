import { createProducer } from '@sendonce/producer-core';
import { type ConsumerMessage, messagesOf, type ReplayDeadLettersOptions, replayDeadLetters } from '../index.ts';
import type { SimulatedGroup } from './simulated-group.testkit.ts';

/** The committed messages of a topic that no earlier call has returned. */
export async function readAll({ cluster, runtime }: SimulatedGroup, topic: string): Promise<ConsumerMessage[]> {
  const options = { transport: cluster.transport(), groupId: `${topic}.reader`, topics: [topic], runtime };
  const messages: ConsumerMessage[] = [];
  for await (const message of messagesOf({ ...options, untilEnd: true })) messages.push(message);
  return messages;
}

/** Runs `replayDeadLetters` on a dead-letter topic of the group's cluster. */
export async function returnFrom(
  { cluster, runtime }: SimulatedGroup,
  topic: string,
  select?: ReplayDeadLettersOptions['select'],
) {
  await using producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'return' });
  return await replayDeadLetters({ transport: cluster.transport(), producer, topic, runtime, select });
}
