import { metadata, zeroUuid } from '@sendonce/kafka-protocol';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { isInternal } from '../../config/internal-topics.ts';
import { errorOf, nameOf, serve } from './served-api.ts';

const noBroker = -1;
const { UNKNOWN_TOPIC_ID } = protocolErrorCodes;

export const servedMetadata = serve({
  api: metadata,
  name: 'metadata',
  announced: metadata.versions,
  read: ({ topics, allowAutoTopicCreation }, { controller }, version) => {
    const isForAll = topics === null || (version === 0 && topics.length === 0);
    return {
      api: 'metadata',
      topics: isForAll ? controller.topicNames : topics.map((topic) => nameOf(topic, controller)),
      mayCreate: allowAutoTopicCreation,
    };
  },
  respond: (reply, { topics: requested }, { controller, addressOf }, version) => {
    if (reply.api !== 'metadata') {
      const errorCode = errorOf(reply);
      return {
        errorCode,
        topics: (requested ?? []).map(({ name, topicId }) => ({ name: name ?? '', topicId, errorCode })),
      };
    }
    const { brokers, topics } = reply.metadata;
    return {
      clusterId: 'memory',
      brokers: brokers.map(({ brokerId }) => ({
        nodeId: brokerId,
        ...addressOf(brokerId),
        rack: controller.rackOf(brokerId),
      })),
      controllerId: brokers[0]?.brokerId ?? noBroker,
      topics: topics.map(({ topic, topicId, errorCode, partitions }, index) => {
        const requestedId = requested?.[index]?.topicId ?? zeroUuid;
        if (topic === '' && requestedId !== zeroUuid)
          return { name: version >= 12 ? null : '', topicId: requestedId, errorCode: UNKNOWN_TOPIC_ID };
        return {
          name: topic,
          topicId: topicId ?? zeroUuid,
          errorCode,
          isInternal: isInternal(topic),
          partitions: partitions.map(({ partition, errorCode: partitionError, leader, leaderEpoch }) => {
            const known = controller.partition(topic, partition);
            const replicaNodes = known?.assigned ?? [];
            return {
              errorCode: partitionError,
              partitionIndex: partition,
              leaderId: leader,
              leaderEpoch,
              replicaNodes,
              isrNodes: known?.leadership.isr ?? [],
              offlineReplicas: replicaNodes.filter((brokerId) => !controller.isAvailable(brokerId)),
            };
          }),
        };
      }),
    };
  },
});
