import { fetch, listOffsets, offsetForLeaderEpoch, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { errorOf, nameOf, serve, unknownById } from './served-api.ts';

const { NONE, UNKNOWN_TOPIC_OR_PARTITION } = protocolErrorCodes;

const readCommitted = 1;
/** The first version that returns the current leader and its endpoint. */
const firstWithLeader = 16;

/** FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH, FETCH_SESSION_TOPIC_ID_ERROR: the only top-level errors. */
const errorsOfSession: readonly number[] = [70, 71, 106];

export const servedFetch = serve({
  api: fetch,
  name: 'fetch',
  announced: fetch.versions,
  read: ({ minBytes, maxWaitMs, maxBytes, topics, isolationLevel }, { controller }) => ({
    api: 'fetch',
    fetch: {
      minBytes,
      maxWaitMs: Math.max(0, maxWaitMs),
      maxBytes,
      isReadCommitted: isolationLevel === readCommitted,
      partitions: topics.flatMap(({ topic, topicId, partitions }) =>
        partitions.map(({ partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes }) => ({
          topic: nameOf({ name: topic, topicId }, controller),
          partition,
          currentLeaderEpoch,
          fetchOffset: Number(fetchOffset),
          maxBytes: partitionMaxBytes,
        })),
      ),
    },
  }),
  // Fetch sessions are not supported: the session ID is always 0 and every fetch is a full one.
  respond: (reply, { topics, isolationLevel }, { addressOf }, version) => {
    const found = reply.api === 'fetch' ? reply.partitions.values() : null;
    if (found === null && errorsOfSession.includes(errorOf(reply))) return { errorCode: errorOf(reply) };
    const leaders = new Set<number>();
    return {
      responses: topics.map(({ topic, topicId, partitions }) => ({
        topic,
        topicId,
        partitions: partitions.map(({ partition }) => {
          const each = found?.next().value;
          if (each === undefined)
            return { partitionIndex: partition, errorCode: errorOf(reply), highWatermark: -1n, records: [] };
          const { errorCode, highWatermark, lastStableOffset, logStartOffset, aborted, batches } = each;
          const currentLeader = version >= firstWithLeader ? each.currentLeader : undefined;
          if (currentLeader !== undefined) leaders.add(currentLeader.brokerId);
          return {
            partitionIndex: partition,
            errorCode: unknownById(errorCode, topicId),
            currentLeader: currentLeader && {
              leaderId: currentLeader.brokerId,
              leaderEpoch: currentLeader.leaderEpoch,
            },
            highWatermark: BigInt(highWatermark),
            lastStableOffset: BigInt(lastStableOffset),
            logStartOffset: BigInt(logStartOffset),
            // Kafka's list is null unless a committed read succeeded, but empty for a partition that does not exist.
            abortedTransactions:
              (isolationLevel === readCommitted && errorCode === NONE) || errorCode === UNKNOWN_TOPIC_OR_PARTITION
                ? aborted.map(({ producerId, firstOffset }) => ({ producerId, firstOffset: BigInt(firstOffset) }))
                : null,
            records: batches,
          };
        }),
      })),
      nodeEndpoints: [...leaders].map((nodeId) => ({ nodeId, ...addressOf(nodeId) })),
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
