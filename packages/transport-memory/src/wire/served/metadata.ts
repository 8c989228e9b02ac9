import { metadata, protocolErrorCodes, zeroUuid } from '@sendonce/kafka-protocol';
import type { TopicReference } from '../../broker/admin-messages.ts';
import { isInternal } from '../../config/internal-topics.ts';
import { errorOf, nameOf, serve } from './served-api.ts';

const noBroker = -1;
const { INVALID_REQUEST, NONE, UNKNOWN_SERVER_ERROR, UNKNOWN_TOPIC_ID } = protocolErrorCodes;
/** Versions 10 and 11 have the field, but do not support it. */
const firstWithTopicIds = 12;

const hasId = ({ topicId }: TopicReference): boolean => topicId !== zeroUuid;

function findError(topics: readonly TopicReference[], version: number): number {
  const isUnnamed = topics.some(({ name }) => name === null);
  if (version < firstWithTopicIds) return isUnnamed || topics.some(hasId) ? INVALID_REQUEST : NONE;
  return isUnnamed && !topics.some(hasId) ? UNKNOWN_SERVER_ERROR : NONE;
}

/** Each requested topic once. As in Kafka, names are ignored if any topic is given by ID. */
function distinct(topics: readonly TopicReference[]): TopicReference[] {
  const ids = new Set(topics.filter(hasId).map(({ topicId }) => topicId));
  if (ids.size > 0) return [...ids].map((topicId) => ({ name: null, topicId }));
  return [...new Set(topics.map(({ name }) => name))].map((name) => ({ name, topicId: zeroUuid }));
}

export const servedMetadata = serve({
  api: metadata,
  read: ({ topics, allowAutoTopicCreation }, { controller }, version) => {
    const isForAll = topics === null || (version === 0 && topics.length === 0);
    return {
      api: 'metadata',
      topics: isForAll ? controller.topicNames : distinct(topics).map((topic) => nameOf(topic, controller)),
      mayCreate: allowAutoTopicCreation && findError(topics ?? [], version) === NONE,
    };
  },
  respond: (reply, { topics: requested }, { controller, addressOf }, version) => {
    const refusal = findError(requested ?? [], version);
    if (reply.api !== 'metadata' || refusal !== NONE) {
      const errorCode = refusal || errorOf(reply);
      return {
        errorCode,
        topics: (requested ?? []).map(({ name, topicId }) => ({ name: name ?? '', topicId, errorCode })),
      };
    }
    const { brokers, topics } = reply.metadata;
    const references = distinct(requested ?? []);
    return {
      clusterId: reply.metadata.clusterId ?? null,
      brokers: brokers.map(({ brokerId }) => ({
        nodeId: brokerId,
        ...addressOf(brokerId),
        rack: controller.rackOf(brokerId),
      })),
      controllerId: brokers[0]?.brokerId ?? noBroker,
      topics: topics.map(({ topic, topicId, errorCode, partitions }, index) => {
        const requestedId = references[index]?.topicId ?? zeroUuid;
        if (topic === '' && requestedId !== zeroUuid)
          return { name: null, topicId: requestedId, errorCode: UNKNOWN_TOPIC_ID };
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
