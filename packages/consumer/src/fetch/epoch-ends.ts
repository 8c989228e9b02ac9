import { offsetForLeaderEpoch, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { ProtocolError } from '@sendonce/kafka-protocol/common';
import type { ProtocolRequestOptions, ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { groupByTopic, nameOf, type TopicPartition } from '../model/topic-partition.ts';
import type { Position } from '../partition/leader-epochs.ts';

export interface EpochQuery extends TopicPartition {
  readonly currentLeaderEpoch: number;
  readonly leaderEpoch: number;
}

/** The end of the leader's latest epoch that is not after the requested one. Offset and epoch are -1 where it cannot tell. */
export interface EpochEnd extends Position {
  readonly errorCode: number;
}

/** Earlier versions need permissions on the cluster, which a consumer does not have. */
const versions = { min: 3, max: 4 };

/** Requests where leader epochs end, by partition name. A broker that does not support the request cannot tell. */
export async function epochEnds(
  transport: ProtocolTransport,
  brokerId: number,
  queries: readonly EpochQuery[],
  options: Omit<ProtocolRequestOptions, 'versions'>,
): Promise<ReadonlyMap<string, EpochEnd>> {
  try {
    const request = { replicaId: -1, topics: groupByTopic(queries) };
    const { body } = await transport.request(brokerId, offsetForLeaderEpoch, request, { ...options, versions });
    return new Map(
      body.topics.flatMap(({ topic, partitions }) =>
        partitions.map(({ partition, errorCode, leaderEpoch, endOffset }) => [
          nameOf({ topic, partition }),
          { errorCode, leaderEpoch, offset: Number(endOffset) },
        ]),
      ),
    );
  } catch (error) {
    if (!(error instanceof ProtocolError && error.errorCode === protocolErrorCodes.UNSUPPORTED_VERSION)) throw error;
    const unknown = { errorCode: protocolErrorCodes.NONE, leaderEpoch: -1, offset: -1 };
    return new Map(queries.map((query) => [nameOf(query), unknown]));
  }
}
