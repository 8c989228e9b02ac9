import { fetch, offsetForLeaderEpoch, protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Requests, WatchedOptions } from '../cluster/request-watch.ts';
import { isUnsupportedApi } from '../cluster/unsupported-api.ts';
import { groupByTopic, nameOf, type TopicPartition } from '../model/topic-partition.ts';
import type { Position } from '../partition/leader-epochs.ts';
import type { FetchTarget, SessionRequest } from './fetch-session.ts';

export type RequestOptions = Omit<WatchedOptions, 'versions'>;
type FetchBody = ReturnType<typeof fetch.decodeResponse>['body'];
export type PartitionResponse = FetchBody['responses'][number]['partitions'][number];

export interface FetchParameters {
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly isolationLevel: number;
  readonly rackId: string;
}

export interface FetchResponse extends Pick<FetchBody, 'errorCode' | 'sessionId' | 'throttleTimeMs'> {
  readonly recordBytes: number;
  readonly isEmpty: boolean;
  readonly isByName: boolean;
  readonly of: (target: FetchTarget) => PartitionResponse | undefined;
}

/** The last Fetch version that identifies topics by name. Later ones use IDs, so that a recreated topic is not mistaken for the old one. */
const lastVersionWithNames = 12;
const newestVersion = 18;

export async function sendFetch(
  requests: Requests,
  brokerId: number,
  { sessionId, sessionEpoch, sent, forgotten }: SessionRequest,
  parameters: FetchParameters,
  usesTopicIds: boolean,
  options: RequestOptions,
): Promise<FetchResponse> {
  const request = {
    ...parameters,
    sessionId,
    sessionEpoch,
    topics: byTopic(sent, ({ partition, leaderEpoch, fetchOffset, maxBytes }) => ({
      partition,
      currentLeaderEpoch: leaderEpoch,
      fetchOffset: BigInt(fetchOffset),
      partitionMaxBytes: maxBytes,
    })),
    forgottenTopicsData: byTopic(forgotten, ({ partition }) => partition),
  };
  const versions = { min: 4, max: usesTopicIds ? newestVersion : lastVersionWithNames };
  const { version, body } = await requests.request(brokerId, fetch, request, { ...options, versions });
  const keyOf = ({ topic, topicId }: Pick<FetchTarget, 'topic' | 'topicId'>) =>
    version > lastVersionWithNames ? topicId : topic;
  const topics = new Map<string | undefined, Map<number, PartitionResponse>>();
  let recordBytes = 0;
  for (const each of body.responses) {
    const partitions = topics.get(keyOf(each)) ?? new Map<number, PartitionResponse>();
    topics.set(keyOf(each), partitions);
    for (const response of each.partitions) {
      partitions.set(response.partitionIndex, response);
      for (const { length } of response.records ?? []) recordBytes += length;
    }
  }
  return {
    errorCode: body.errorCode,
    sessionId: body.sessionId,
    throttleTimeMs: body.throttleTimeMs,
    recordBytes,
    isEmpty: topics.size === 0,
    isByName: version <= lastVersionWithNames,
    of: (target) => topics.get(keyOf(target))?.get(target.partition),
  };
}

function byTopic<T>(targets: readonly FetchTarget[], entryOf: (target: FetchTarget) => T) {
  return groupByTopic(targets).map(({ topic, partitions }) => ({
    topic,
    topicId: partitions[0]!.topicId,
    partitions: partitions.map(entryOf),
  }));
}

interface EpochQuery extends TopicPartition {
  readonly currentLeaderEpoch: number;
  readonly leaderEpoch: number;
}

/**
 * A partition leader's OffsetForLeaderEpoch result: the highest leader epoch in its log that does not exceed the requested epoch, and the
 * offset at which that epoch ends. Both are -1 if the leader cannot tell.
 */
export interface EpochEnd extends Position {
  readonly errorCode: number;
}

/** Earlier versions of OffsetForLeaderEpoch need a permission on the cluster, which a consumer does not have. */
const epochVersions = { min: 3, max: 4 };

/**
 * Asks a leader where the given epochs end, by partition name. If the broker does not support the request, every result is -1 (unknown).
 */
export async function epochEnds(
  requests: Requests,
  brokerId: number,
  queries: readonly EpochQuery[],
  options: RequestOptions,
): Promise<ReadonlyMap<string, EpochEnd>> {
  try {
    const request = { replicaId: -1, topics: groupByTopic(queries) };
    const { body } = await requests.request(brokerId, offsetForLeaderEpoch, request, {
      ...options,
      versions: epochVersions,
    });
    return new Map(
      body.topics.flatMap(({ topic, partitions }) =>
        partitions.map(({ partition, errorCode, leaderEpoch, endOffset }) => [
          nameOf({ topic, partition }),
          { errorCode, leaderEpoch, offset: Number(endOffset) },
        ]),
      ),
    );
  } catch (error) {
    if (!isUnsupportedApi(error)) throw error;
    const unknown = { errorCode: protocolErrorCodes.NONE, leaderEpoch: -1, offset: -1 };
    return new Map(queries.map((query) => [nameOf(query), unknown]));
  }
}
