import { ConfigError, protocolErrorCodes as code } from '@sendonce/producer-core/transport';
import { partitionsForClientsMax } from '../config/options.ts';
import type { Controller } from '../replication/controller.ts';
import { wrongReplicas } from './placement-requests.ts';
import type { NewTopic, NewTopicResult, TopicResult } from './requests.ts';

type TopicError = Pick<TopicResult, 'errorCode' | 'errorMessage'>;

const inOrder = (assignments: NewTopic['assignments']): (readonly number[])[] =>
  [...assignments].sort((one, other) => one.partition - other.partition).map(({ brokerIds }) => brokerIds);

/** Validates a new topic's manual replica assignment; returns the error or null. */
function wrongAssignments(controller: Controller, { options, assignments }: NewTopic): TopicError | null {
  const refuse = (errorCode: number, errorMessage: string): TopicError => ({ errorCode, errorMessage });
  const chosen = 'A manual partition assignment was specified, but';
  if (options.partitions !== undefined)
    return refuse(code.INVALID_REQUEST, `${chosen} numPartitions was not set to -1.`);
  if (options.replicationFactor !== undefined)
    return refuse(code.INVALID_REQUEST, `${chosen} replication factor was not set to -1.`);
  const seen = new Set<number>();
  const count = assignments[0]!.brokerIds.length;
  for (const { partition, brokerIds } of assignments) {
    if (seen.has(partition))
      return refuse(
        code.INVALID_REPLICA_ASSIGNMENT,
        `Found multiple manual partition assignments for partition ${partition}`,
      );
    seen.add(partition);
    const wrong = wrongReplicas(brokerIds, controller.brokerIds);
    if (wrong !== null) return refuse(code.INVALID_REPLICA_ASSIGNMENT, wrong);
    if (brokerIds.length !== count)
      return refuse(
        code.INVALID_REPLICA_ASSIGNMENT,
        `The manual partition assignment includes a partition with ${brokerIds.length} replica(s), but this is not consistent with previous partitions, which have ${count} replica(s).`,
      );
  }
  for (const { partition, brokerIds } of assignments) {
    if (!brokerIds.some((brokerId) => controller.isAvailable(brokerId)))
      return refuse(
        code.INVALID_REPLICA_ASSIGNMENT,
        `All brokers specified in the manual partition assignment for partition ${partition} are fenced or in controlled shutdown.`,
      );
  }
  const isWhole = assignments.every((_, partition) => seen.has(partition));
  return isWhole
    ? null
    : refuse(code.INVALID_REPLICA_ASSIGNMENT, 'partitions should be a consecutive 0-based integer sequence');
}

/** Metric names replace "." with "_", so topics that differ only in these would collide. */
const nameInMetrics = (topic: string): string => topic.replaceAll('.', '_');

/** A duplicate name is rejected and appears once in the response. */
export function createTopics(
  controller: Controller,
  topics: readonly NewTopic[],
  validateOnly: boolean,
): NewTopicResult[] {
  return [...Map.groupBy(topics, ({ topic }) => topic)].map(([topic, [wanted, ...others]]) => {
    if (others.length === 0) return createTopic(controller, wanted!, validateOnly);
    return { topic, errorCode: code.INVALID_REQUEST, errorMessage: 'Duplicate topic name.', made: null };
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
  if (controller.topicId(topic) !== undefined)
    return refuse(code.TOPIC_ALREADY_EXISTS, `Topic '${topic}' already exists.`);
  const twin = controller.topicNames.find((name) => nameInMetrics(name) === nameInMetrics(topic));
  if (twin !== undefined)
    return refuse(code.INVALID_TOPIC_EXCEPTION, `Topic '${topic}' collides with existing topic: ${twin}`);
  const wrong = assignments.length > 0 ? wrongAssignments(controller, wanted) : null;
  if (wrong !== null) return refuse(wrong.errorCode, wrong.errorMessage);
  const [first] = assignments;
  const options = first
    ? { ...wanted.options, partitions: assignments.length, replicationFactor: first.brokerIds.length }
    : wanted.options;
  if (!controller.hasRoomFor(options.partitions ?? 1))
    return refuse(
      code.INVALID_PARTITIONS,
      `Clients can create at most ${partitionsForClientsMax} partitions in this cluster. Delete some topics first.`,
    );
  try {
    const made = validateOnly
      ? controller.checkNewTopic(topic, options)
      : controller.createTopic(topic, options, inOrder(assignments));
    return { topic, errorCode: code.NONE, errorMessage: null, made };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    if (error.fields.includes('topic')) return refuse(code.INVALID_TOPIC_EXCEPTION, error.message);
    if (error.fields.includes('partitions')) return refuse(code.INVALID_PARTITIONS, error.message);
    if (error.fields.includes('replicationFactor')) return refuse(code.INVALID_REPLICATION_FACTOR, error.message);
    return refuse(code.INVALID_CONFIG, error.message);
  }
}

export function deleteTopic(controller: Controller, topic: string): TopicResult {
  if (controller.topicId(topic) === undefined)
    return { topic, errorCode: code.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: 'There is no such topic.' };
  controller.deleteTopic(topic);
  return { topic, errorCode: code.NONE, errorMessage: null };
}
