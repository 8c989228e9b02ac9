import { ConfigError, protocolErrorCodes } from '@sendonce/producer-core/transport';
import { partitionsForClientsMax } from '../config/options.ts';
import type { Controller } from '../replication/controller.ts';
import { wrongReplicas } from './placement-requests.ts';
import type { NewTopic, NewTopicResult, TopicResult } from './requests.ts';

/** Kafka's answers to requests about topics, which a producer never meets. */
const errorCodes = {
  topic: protocolErrorCodes.INVALID_TOPIC_EXCEPTION,
  exists: 36,
  partitions: 37,
  replicationFactor: 38,
  assignment: 39,
  config: 40,
  request: 42,
} as const;

type Refusal = Pick<TopicResult, 'errorCode' | 'errorMessage'>;

const inOrder = (assignments: NewTopic['assignments']): (readonly number[])[] =>
  [...assignments].sort((one, other) => one.partition - other.partition).map(({ brokerIds }) => brokerIds);

/** What is wrong with the brokers that a client chose for a new topic; null: nothing. */
function wrongAssignments(controller: Controller, { options, assignments }: NewTopic): Refusal | null {
  const refuse = (errorCode: number, errorMessage: string): Refusal => ({ errorCode, errorMessage });
  const chosen = 'A manual partition assignment was specified, but';
  if (options.partitions !== undefined) return refuse(errorCodes.request, `${chosen} numPartitions was not set to -1.`);
  if (options.replicationFactor !== undefined)
    return refuse(errorCodes.request, `${chosen} replication factor was not set to -1.`);
  const seen = new Set<number>();
  const count = assignments[0]!.brokerIds.length;
  for (const { partition, brokerIds } of assignments) {
    if (seen.has(partition))
      return refuse(errorCodes.assignment, `Found multiple manual partition assignments for partition ${partition}`);
    seen.add(partition);
    const wrong = wrongReplicas(brokerIds, controller.brokerIds);
    if (wrong !== null) return refuse(errorCodes.assignment, wrong);
    if (brokerIds.length !== count)
      return refuse(
        errorCodes.assignment,
        `The manual partition assignment includes a partition with ${brokerIds.length} replica(s), but this is not consistent with previous partitions, which have ${count} replica(s).`,
      );
  }
  for (const { partition, brokerIds } of assignments) {
    if (!brokerIds.some((brokerId) => controller.isAvailable(brokerId)))
      return refuse(
        errorCodes.assignment,
        `All brokers specified in the manual partition assignment for partition ${partition} are fenced or in controlled shutdown.`,
      );
  }
  const isWhole = assignments.every((_, partition) => seen.has(partition));
  return isWhole ? null : refuse(errorCodes.assignment, 'partitions should be a consecutive 0-based integer sequence');
}

/** Names of metrics have "_" in place of ".": topics that differ in nothing else would share theirs. */
const nameInMetrics = (topic: string): string => topic.replaceAll('.', '_');

/** A name that is there more than once is refused, and answered once. */
export function createTopics(
  controller: Controller,
  topics: readonly NewTopic[],
  validateOnly: boolean,
): NewTopicResult[] {
  return [...Map.groupBy(topics, ({ topic }) => topic)].map(([topic, [wanted, ...others]]) => {
    if (others.length === 0) return createTopic(controller, wanted!, validateOnly);
    return { topic, errorCode: errorCodes.request, errorMessage: 'Duplicate topic name.', made: null };
  });
}

function createTopic(controller: Controller, wanted: NewTopic, validateOnly: boolean): NewTopicResult {
  const { topic, assignments } = wanted;
  const refuse = (errorCode: number, errorMessage: string | null): NewTopicResult => ({
    topic,
    errorCode,
    errorMessage,
    made: null,
  });
  if (controller.topicId(topic) !== undefined) return refuse(errorCodes.exists, `Topic '${topic}' already exists.`);
  const twin = controller.topicNames.find((name) => nameInMetrics(name) === nameInMetrics(topic));
  if (twin !== undefined) return refuse(errorCodes.topic, `Topic '${topic}' collides with existing topic: ${twin}`);
  const wrong = assignments.length > 0 ? wrongAssignments(controller, wanted) : null;
  if (wrong !== null) return refuse(wrong.errorCode, wrong.errorMessage);
  const [first] = assignments;
  const options = first
    ? { ...wanted.options, partitions: assignments.length, replicationFactor: first.brokerIds.length }
    : wanted.options;
  if (!controller.hasRoomFor(options.partitions ?? 1))
    return refuse(
      errorCodes.partitions,
      `Clients can make topics up to ${partitionsForClientsMax} partitions in all. Delete some.`,
    );
  try {
    const made = validateOnly
      ? controller.checkNewTopic(topic, options)
      : controller.createTopic(topic, options, inOrder(assignments));
    return { topic, errorCode: protocolErrorCodes.NONE, errorMessage: null, made };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const wrong = (['topic', 'partitions', 'replicationFactor'] as const).find((field) => error.fields.includes(field));
    return refuse(errorCodes[wrong ?? 'config'], error.message);
  }
}

export function deleteTopic(controller: Controller, topic: string): TopicResult {
  if (controller.topicId(topic) === undefined)
    return { topic, errorCode: protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: 'There is no such topic.' };
  controller.deleteTopic(topic);
  return { topic, errorCode: protocolErrorCodes.NONE, errorMessage: null };
}
