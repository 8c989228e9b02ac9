import { TransportError } from '@sendonce/foundation';
import { compressBatch } from '@sendonce/kafka-protocol/record-batch';
import type {
  PartitionResult,
  ProducePartition,
  ProduceRequest,
  ProtocolTransport,
} from '@sendonce/kafka-protocol/transport';
import type { TopicLane } from './topic-lane.ts';

/**
 * The transport of a session's producers. It applies kafkajs's per-call options to each request, and keeps what kafkajs reports from
 * responses. Only the session closes `transport`.
 */
export function sharedTransport(
  transport: ProtocolTransport,
  laneOf: (topic: string) => TopicLane,
  transactionTimeoutMs: number,
): ProtocolTransport {
  /** By broker: resolves when the last request that waits for a codec has been passed on. Requests must leave in order (T3). */
  const lastTurns = new Map<number, Promise<void>>();

  async function compress(partition: ProducePartition): Promise<ProducePartition> {
    const { codec } = laneOf(partition.topic).options;
    if (codec === null) return partition;
    try {
      return { ...partition, batch: await compressBatch(partition.batch as Buffer, codec) };
    } catch (cause) {
      const details = { sent: 'no', code: 'COMPRESSION_FAILED', retriable: false, cause } as const;
      throw new TransportError(`${codec.name} failed: ${cause}.`, details);
    }
  }

  async function compressAndProduce(brokerId: number, request: ProduceRequest): Promise<PartitionResult[]> {
    const earlier = lastTurns.get(brokerId);
    const turn = Promise.withResolvers<void>();
    lastTurns.set(brokerId, turn.promise);
    try {
      const compressed = request.partitions.map(compress);
      await Promise.allSettled([earlier, ...compressed]);
      // Not awaited: the turn ends once the transport has the request.
      return transport.produce(brokerId, { ...request, partitions: await Promise.all(compressed) });
    } finally {
      turn.resolve();
      if (lastTurns.get(brokerId) === turn.promise) lastTurns.delete(brokerId);
    }
  }

  transport.setups?.noteCallerTimeout(transactionTimeoutMs);
  return {
    limits: transport.limits,
    get clusterId() {
      return transport.clusterId;
    },
    setups: transport.setups,
    connect: (signal) => transport.connect(signal),
    close: async () => {},
    initProducerId: () => transport.initProducerId(),

    // The coordinator gets the application's timeout; the transactional producer's own is longer (see `Session`).
    request: (brokerId, api, body, options) =>
      transport.request(
        brokerId,
        api,
        api.name === 'InitProducerId' ? { ...body, transactionTimeoutMs } : body,
        options,
      ),

    async metadata(topics, options) {
      const cluster = await transport.metadata(topics, options);
      for (const { topic, partitions } of cluster.topics) {
        if (partitions.length === 0) continue;
        laneOf(topic).partitionMetadata = partitions.map((each) => ({
          partitionErrorCode: each.errorCode,
          partitionId: each.partition,
          leader: each.leader,
          replicas: [...(each.replicas ?? [])],
          isr: [...(each.inSyncReplicas ?? [])],
          offlineReplicas: [...(each.offlineReplicas ?? [])],
        }));
      }
      return cluster;
    },

    async produce(brokerId, given) {
      const options = given.partitions.map(({ topic }) => laneOf(topic).options);
      const request: ProduceRequest = {
        ...given,
        acks: given.acks === 'all' && options.every(({ acks }) => acks === 1) ? 'leader' : given.acks,
        replicationTimeoutMs: options.reduce((longest, { timeoutMs }) => Math.max(longest, timeoutMs), 0),
      };
      const mustWait = lastTurns.has(brokerId) || options.some(({ codec }) => codec !== null);
      const results = await (mustWait ? compressAndProduce(brokerId, request) : transport.produce(brokerId, request));
      for (const result of results) {
        if (result.errorCode === 0) laneOf(result.topic).responses.set(result.partition, result);
      }
      return results;
    },
  };
}
