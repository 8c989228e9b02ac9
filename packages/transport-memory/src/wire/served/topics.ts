import { createTopics, deleteTopics, zeroUuid } from '@sendonce/kafka-protocol';
import type { Topic, TopicOptions } from '../../config/options.ts';
import { errorOf, nameOf, serve, unknownById } from './served-api.ts';

/** Kafka's names for the supported topic options. Any other config is rejected by name. */
const configNames: ReadonlyMap<string, { readonly option: keyof TopicOptions; readonly isText?: true }> = new Map([
  ['min.insync.replicas', { option: 'minInsyncReplicas' }],
  ['segment.bytes', { option: 'segmentBytes' }],
  ['retention.bytes', { option: 'retentionBytes' }],
  ['retention.ms', { option: 'retentionMs' }],
  ['max.message.bytes', { option: 'maxMessageBytes' }],
  ['message.timestamp.type', { option: 'timestampType', isText: true }],
]);

function readConfig(name: string, value: string | null): [string, unknown] {
  const known = configNames.get(name);
  if (known === undefined || known.isText) return [known?.option ?? name, value];
  // Kafka's -1 is “no limit”.
  return [known.option, value === '-1' ? Number.POSITIVE_INFINITY : Number(value)];
}

const byDefault = -1;
/** Kafka's config source IDs. */
const sources = { topic: 1, default: 5 } as const;

function configsOf(topic: Topic, given: readonly { readonly name: string }[]) {
  return [...configNames].map(([name, { option }]) => ({
    name,
    value: topic[option] === Number.POSITIVE_INFINITY ? '-1' : String(topic[option]),
    configSource: given.some((config) => config.name === name) ? sources.topic : sources.default,
  }));
}

export const servedCreateTopics = serve({
  api: createTopics,
  name: 'createTopics',
  announced: createTopics.versions,
  read: ({ topics, validateOnly }) => ({
    api: 'createTopics',
    validateOnly,
    topics: topics.map(({ name, numPartitions, replicationFactor, assignments, configs }) => ({
      topic: name,
      options: {
        ...(numPartitions !== byDefault && { partitions: numPartitions }),
        ...(replicationFactor !== byDefault && { replicationFactor }),
        ...Object.fromEntries(configs.map((config) => readConfig(config.name, config.value))),
      },
      assignments: assignments.map(({ partitionIndex, brokerIds }) => ({ partition: partitionIndex, brokerIds })),
    })),
  }),
  respond: (reply, { topics }, { controller }) => {
    if (reply.api !== 'createTopics')
      return { topics: topics.map(({ name }) => ({ name, errorCode: errorOf(reply), errorMessage: null })) };
    return {
      topics: reply.topics.map(({ topic, errorCode, errorMessage, made }) => ({
        name: topic,
        topicId: (made && controller.topicId(topic)) ?? zeroUuid,
        errorCode,
        errorMessage,
        numPartitions: made?.partitions ?? byDefault,
        replicationFactor: made?.replicationFactor ?? byDefault,
        configs: made && configsOf(made, topics.find(({ name }) => name === topic)!.configs),
      })),
    };
  },
});

export const servedDeleteTopics = serve({
  api: deleteTopics,
  name: 'deleteTopics',
  announced: deleteTopics.versions,
  read: ({ topics, topicNames }, { controller }, version) => ({
    api: 'deleteTopics',
    topics: version < 6 ? topicNames : topics.map((topic) => nameOf(topic, controller)),
  }),
  respond: (reply, { topics, topicNames }, _context, version) => {
    const requested = version < 6 ? topicNames.map((name) => ({ name, topicId: zeroUuid })) : topics;
    const results = reply.api === 'deleteTopics' ? reply.topics : null;
    return {
      responses: requested.map(({ name, topicId }, index) => ({
        name: name ?? (results?.[index]?.topic || null),
        topicId,
        errorCode: unknownById(results?.[index]?.errorCode ?? errorOf(reply), topicId),
        errorMessage: results?.[index]?.errorMessage ?? null,
      })),
    };
  },
});
