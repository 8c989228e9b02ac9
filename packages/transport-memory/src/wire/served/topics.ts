import { createPartitions, createTopics, deleteRecords, deleteTopics, zeroUuid } from '@sendonce/kafka-protocol';
import { errorOf, serve } from './served-api.ts';

export const servedCreateTopics = serve({
  api: createTopics,
  name: 'createTopics',
  announced: createTopics.versions,
  read: ({ topics, validateOnly }) => ({ api: 'createTopics', topics, validateOnly }),
  respond: (reply, { topics }) => {
    if (reply.api !== 'createTopics')
      return { topics: topics.map(({ name }) => ({ name, errorCode: errorOf(reply), errorMessage: null })) };
    return {
      topics: reply.topics.map(({ created, ...result }) => ({
        ...result,
        ...created,
        configs: created?.configs.map(({ name, value, source }) => ({ name, value, configSource: source })),
      })),
    };
  },
});

const firstWithTopicIds = 6;
const byName = (names: readonly string[]) => names.map((name) => ({ name, topicId: zeroUuid }));

export const servedDeleteTopics = serve({
  api: deleteTopics,
  name: 'deleteTopics',
  announced: deleteTopics.versions,
  read: ({ topics, topicNames }, _context, version) => ({
    api: 'deleteTopics',
    topics: version < firstWithTopicIds ? byName(topicNames) : topics,
  }),
  respond: (reply, { topics, topicNames }) => ({
    responses:
      reply.api === 'deleteTopics'
        ? reply.topics
        : [...byName(topicNames), ...topics].map((topic) => ({ ...topic, errorCode: errorOf(reply) })),
  }),
});

export const servedCreatePartitions = serve({
  api: createPartitions,
  name: 'createPartitions',
  announced: createPartitions.versions,
  read: ({ topics, validateOnly }) => ({ api: 'createPartitions', topics, validateOnly }),
  respond: (reply, { topics }) => ({
    results:
      reply.api === 'createPartitions' ? reply.topics : topics.map(({ name }) => ({ name, errorCode: errorOf(reply) })),
  }),
});

export const servedDeleteRecords = serve({
  api: deleteRecords,
  name: 'deleteRecords',
  announced: deleteRecords.versions,
  read: ({ topics }) => ({
    api: 'deleteRecords',
    partitions: topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, offset }) => ({
        topic: name,
        partition: partitionIndex,
        offset: Number(offset),
      })),
    ),
  }),
  respond: (reply, { topics }) => {
    const results = reply.api === 'deleteRecords' ? reply.partitions.values() : null;
    return {
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => {
          const { errorCode, lowWatermark } = results?.next().value ?? { errorCode: errorOf(reply), lowWatermark: -1 };
          return { partitionIndex, errorCode, lowWatermark: BigInt(lowWatermark) };
        }),
      })),
    };
  },
});
