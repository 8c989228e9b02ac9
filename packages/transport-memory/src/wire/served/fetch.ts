import { fetch, listOffsets, offsetForLeaderEpoch, protocolErrorCodes, type ValueOf } from '@sendonce/kafka-protocol';
import type { FetchedPartition } from '../../broker/requests.ts';
import { errorOf, nameOf, serve, unknownById } from './served-api.ts';

const { INVALID_REQUEST, NONE, UNKNOWN_SERVER_ERROR, UNKNOWN_TOPIC_OR_PARTITION, UNSUPPORTED_VERSION } =
  protocolErrorCodes;

const readCommitted = 1;
const isIsolationLevel = (level: number): boolean => level === 0 || level === readCommitted;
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
        maxWaitMs: isIsolationLevel(body.isolationLevel) ? Math.max(0, body.maxWaitMs) : 0,
        maxBytes: body.maxBytes,
        isReadCommitted: body.isolationLevel === readCommitted,
        partitions: body.topics.flatMap((each) => {
          const { topic, topicId } = topicOf(each);
          return each.partitions.map(({ partition, currentLeaderEpoch, fetchOffset, partitionMaxBytes }) => ({
            topic,
            topicId,
            partition,
            // Only in Fetch does any negative epoch mean none.
            currentLeaderEpoch: Math.max(-1, currentLeaderEpoch),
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
  respond: (reply, { isolationLevel, topics, sessionId }, { addressOf, controller }, version) => {
    if (!isIsolationLevel(isolationLevel)) {
      const errorCode = UNKNOWN_SERVER_ERROR;
      const responses = topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(({ partition }) => ({ partitionIndex: partition, errorCode, highWatermark: -1n })),
      }));
      return { errorCode, sessionId, responses: version < firstWithTopicIds ? responses : [] };
    }
    if (reply.api !== 'fetch') return { errorCode: errorOf(reply) };
    const leaders = new Set<number>();
    const responseOf = (each: FetchedPartition) => {
      const { errorCode, highWatermark, lastStableOffset, logStartOffset, aborted, batches } = each;
      const currentLeader = version >= firstWithLeader ? each.currentLeader : undefined;
      if (currentLeader !== undefined) leaders.add(currentLeader.brokerId);
      return {
        partitionIndex: each.partition,
        errorCode: unknownById(errorCode, each.topicId, controller),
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

/** The first version that supports each special timestamp. */
const firstWithTimestamp: ReadonlyMap<bigint, number> = new Map([
  [-1n, 0],
  [-2n, 0],
  [-3n, 7],
  [-4n, 8],
  [-5n, 9],
]);

type OffsetsTopic = ValueOf<typeof listOffsets.request>['topics'][number];

/** Returns the error for a query that is invalid whatever the log holds. */
function offsetQueryCheck(topics: readonly OffsetsTopic[], isolationLevel: number, version: number) {
  const names = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex }) => `${partitionIndex} ${name}`),
  );
  const byName = Map.groupBy(names, (name) => name);
  return (name: string, { partitionIndex, timestamp }: OffsetsTopic['partitions'][number]): number => {
    if (!isIsolationLevel(isolationLevel)) return UNKNOWN_SERVER_ERROR;
    if (byName.get(`${partitionIndex} ${name}`)!.length > 1) return INVALID_REQUEST;
    const isSupported = timestamp >= 0n || version >= (firstWithTimestamp.get(timestamp) ?? Number.POSITIVE_INFINITY);
    return isSupported ? NONE : UNSUPPORTED_VERSION;
  };
}

const oncePerPartition = <T extends { readonly partitionIndex: number }>(results: readonly T[]): T[] => [
  ...new Map(results.map((result) => [result.partitionIndex, result])).values(),
];

export const servedListOffsets = serve({
  api: listOffsets,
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
  respond: (reply, { topics, isolationLevel }, _context, version) => {
    const check = offsetQueryCheck(topics, isolationLevel, version);
    const found = reply.api === 'listOffsets' ? reply.partitions.values() : null;
    return {
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: oncePerPartition(
          partitions.map((query) => {
            const { partitionIndex } = query;
            const each = found?.next().value;
            const refusal = check(name, query);
            if (each === undefined || refusal !== NONE) return { partitionIndex, errorCode: refusal || errorOf(reply) };
            const { errorCode, offset, timestampMs, leaderEpoch } = each;
            return { partitionIndex, errorCode, offset: BigInt(offset), timestamp: BigInt(timestampMs), leaderEpoch };
          }),
        ),
      })),
    };
  },
});

export const servedOffsetForLeaderEpoch = serve({
  api: offsetForLeaderEpoch,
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
