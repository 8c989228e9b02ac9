import { fetch, listOffsets, offsetForLeaderEpoch, protocolErrorCodes, zeroUuid } from '@sendonce/kafka-protocol';
import type { FetchedPartition } from '../../broker/requests.ts';
import { errorOf, nameOf, serve, unknownById } from './served-api.ts';

const { NONE, UNKNOWN_TOPIC_OR_PARTITION } = protocolErrorCodes;

const readCommitted = 1;
/** The first version that returns the current leader and its endpoint. */
const firstWithLeader = 16;
const firstWithTopicIds = 13;

/** Groups consecutive partitions of a topic, as a response lists them. */
function inRuns(partitions: readonly FetchedPartition[]): FetchedPartition[][] {
  const runs: FetchedPartition[][] = [];
  for (const each of partitions) {
    const run = runs.at(-1);
    if (run !== undefined && run[0]!.topic === each.topic && run[0]!.topicId === each.topicId) run.push(each);
    else runs.push([each]);
  }
  return runs;
}

export const servedFetch = serve({
  api: fetch,
  name: 'fetch',
  announced: fetch.versions,
  read: (body, { controller }, version, clientId) => {
    const usesTopicIds = version >= firstWithTopicIds;
    const topicOf = ({ topic, topicId }: { readonly topic: string; readonly topicId: string }) => ({
      topic: nameOf({ name: topic, topicId }, controller),
      topicId: usesTopicIds ? topicId : undefined,
    });
    const forgotten = body.forgottenTopicsData.flatMap((each) => {
      const { topic, topicId } = topicOf(each);
      return each.partitions.map((partition) => ({ topic, topicId, partition }));
    });
    return {
      api: 'fetch',
      fetch: {
        minBytes: body.minBytes,
        maxWaitMs: Math.max(0, body.maxWaitMs),
        maxBytes: body.maxBytes,
        isReadCommitted: body.isolationLevel === readCommitted,
        partitions: body.topics.flatMap((each) => {
          const { topic, topicId } = topicOf(each);
          return each.partitions.map(({ partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes }) => ({
            topic,
            topicId,
            partition,
            currentLeaderEpoch,
            fetchOffset: Number(fetchOffset),
            maxBytes: partitionMaxBytes,
          }));
        }),
        session: { id: body.sessionId, epoch: body.sessionEpoch, usesTopicIds, forgotten },
        rackId: body.rackId,
        clientId,
      },
    };
  },
  respond: (reply, { isolationLevel }, { addressOf, controller }, version) => {
    if (reply.api !== 'fetch') return { errorCode: errorOf(reply) };
    const leaders = new Set<number>();
    const responseOf = (each: FetchedPartition) => {
      const { errorCode, highWatermark, lastStableOffset, logStartOffset, aborted, batches } = each;
      const currentLeader = version >= firstWithLeader ? each.currentLeader : undefined;
      if (currentLeader !== undefined) leaders.add(currentLeader.brokerId);
      return {
        partitionIndex: each.partition,
        errorCode: unknownById(errorCode, each.topicId ?? zeroUuid),
        currentLeader: currentLeader && { leaderId: currentLeader.brokerId, leaderEpoch: currentLeader.leaderEpoch },
        highWatermark: BigInt(highWatermark),
        lastStableOffset: BigInt(lastStableOffset),
        logStartOffset: BigInt(logStartOffset),
        // Kafka's list is null unless a committed read succeeded, but empty for a partition that does not exist.
        abortedTransactions:
          (isolationLevel === readCommitted && errorCode === NONE) || errorCode === UNKNOWN_TOPIC_OR_PARTITION
            ? aborted.map(({ producerId, firstOffset }) => ({ producerId, firstOffset: BigInt(firstOffset) }))
            : null,
        preferredReadReplica: each.preferredReadReplica,
        records: batches,
      };
    };
    return {
      throttleTimeMs: reply.throttleMs,
      sessionId: reply.sessionId,
      responses: inRuns(reply.partitions).map((run) => ({
        topic: run[0]!.topic,
        topicId: run[0]!.topicId,
        partitions: run.map(responseOf),
      })),
      nodeEndpoints: [...leaders].map((nodeId) => ({ nodeId, ...addressOf(nodeId), rack: controller.rackOf(nodeId) })),
    };
  },
});

export const servedListOffsets = serve({
  api: listOffsets,
  name: 'listOffsets',
  announced: listOffsets.versions,
  read: ({ topics, isolationLevel }) => ({
    api: 'listOffsets',
    isReadCommitted: isolationLevel === readCommitted,
    partitions: topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, currentLeaderEpoch, timestamp }) => ({
        topic: name,
        partition: partitionIndex,
        currentLeaderEpoch,
        timestampMs: Number(timestamp),
      })),
    ),
  }),
  respond: (reply, { topics }) => {
    const found = reply.api === 'listOffsets' ? reply.partitions.values() : null;
    return {
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => {
          const each = found?.next().value;
          if (each === undefined) return { partitionIndex, errorCode: errorOf(reply) };
          const { errorCode, offset, timestampMs, leaderEpoch } = each;
          return { partitionIndex, errorCode, offset: BigInt(offset), timestamp: BigInt(timestampMs), leaderEpoch };
        }),
      })),
    };
  },
});

export const servedOffsetForLeaderEpoch = serve({
  api: offsetForLeaderEpoch,
  name: 'offsetForLeaderEpoch',
  announced: offsetForLeaderEpoch.versions,
  read: ({ topics }) => ({
    api: 'offsetForLeaderEpoch',
    partitions: topics.flatMap(({ topic, partitions }) => partitions.map((each) => ({ ...each, topic }))),
  }),
  respond: (reply, { topics }) => {
    const found = reply.api === 'offsetForLeaderEpoch' ? reply.partitions.values() : null;
    return {
      topics: topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(({ partition }) => {
          const each = found?.next().value;
          if (each === undefined) return { partition, errorCode: errorOf(reply) };
          return { ...each, endOffset: BigInt(each.endOffset) };
        }),
      })),
    };
  },
});
