import { decodeRecordBatch } from '@sendonce/kafka-protocol/record-batch';
import type { ConformanceCapability, ConformanceEnvironment, RequestMatch } from '@sendonce/producer-core/testing';
import type { MemoryCluster } from '../cluster.ts';

export const capabilities: readonly ConformanceCapability[] = [
  'lose-requests',
  'lose-replies',
  'hold-replies',
  'reset-connections',
  'answer-errors',
  'count-traffic',
  'error-kinds',
  'kill-brokers',
  'several-brokers',
  'move-leaders',
  'forget-producers',
  'abort-old-transactions',
];

/** The suite's environment on an in-memory cluster, for any transport that leads to it. */
export function environmentOf(
  cluster: MemoryCluster,
  access: Pick<ConformanceEnvironment, 'runtime' | 'slackMs' | 'createTransport' | 'createUnreachableTransport'>,
): ConformanceEnvironment {
  const requests = new Map<string, number>();
  let connections = 0;
  let topics = 0;
  cluster.onEvent((event) => {
    if (event.type === 'connection-opened') connections++;
    if (event.type === 'request-sent') requests.set(event.api, (requests.get(event.api) ?? 0) + 1);
  });
  const { faults } = cluster;
  return {
    capabilities: new Set(capabilities),
    ...access,
    createTopic: async ({ partitions, replicationFactor = 1, maxMessageBytes, minInsyncReplicas }) => {
      const topic = `topic-${++topics}`;
      cluster.createTopic(topic, {
        partitions,
        replicationFactor,
        minInsyncReplicas,
        ...(maxMessageBytes === undefined ? {} : { maxMessageBytes }),
      });
      return topic;
    },
    readPartition: async (topic, partition) =>
      cluster
        .partition(topic, partition)
        .batches()
        .flatMap((batch) => decodeRecordBatch(batch).records),
    faults: {
      loseRequests: (match: RequestMatch) => void faults.loseRequest(match),
      loseReplies: (match) => void faults.loseReply(match),
      holdReplies: (match) => faults.holdReplies(match),
      resetOnRequest: (match) => void faults.resetConnection(match, 'before'),
      resetOnReply: (match) => void faults.resetConnection(match, 'after'),
      answer: (match, { errorCode, carriedOut, logStartOffset = -1n }) =>
        void faults.injectError(errorCode, match, { when: carriedOut ? 'after' : 'before', logStartOffset }),
      requestsSeen: (api) => requests.get(api) ?? 0,
      connectionsOpened: () => connections,
      clear: () => faults.clear(),
    },
    killBroker: async (brokerId) => cluster.broker(brokerId).kill(),
    killFollower: async (topic, index) => {
      const partition = cluster.partition(topic, index);
      const follower = partition.replicas.findLast((brokerId) => brokerId !== partition.leader)!;
      cluster.broker(follower).kill();
      while (partition.isr.includes(follower))
        await new Promise<void>((resolve) => access.runtime.schedule(20, resolve));
      return follower;
    },
    restartBroker: async (brokerId) => cluster.broker(brokerId).restart(),
    moveLeader: async (topic, partition) => cluster.partition(topic, partition).moveLeader(),
    forgetProducers: async (topic, partition) => cluster.partition(topic, partition).forgetProducers(),
  };
}
