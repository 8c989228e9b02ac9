import * as kafka from '@sendonce/kafka-protocol';
import {
  type AdminApiName,
  type AdminRequest,
  outcome,
  type RequestBody,
  type ResponseBody,
} from '../../broker/admin-messages.ts';
import { isElectionType } from '../../broker/placement-requests.ts';
import { errorOf, partitionsByIndex, type ServedApi, type WireContext } from './served-api.ts';

/** The broker handles Kafka's admin messages as they are, so an API needs little more than its error response. */
interface AdminApi<N extends AdminApiName> {
  /** Returns the fields to add to the request or to replace in it. */
  readonly extend?: (body: RequestBody<N>, context: WireContext, version: number) => Partial<AdminRequest<N>>;
  /** Returns the response to a request that fails as a whole, as it does with an injected error. */
  readonly fail: (body: RequestBody<N>, errorCode: number) => ResponseBody<N>;
}

function serveAdmin<N extends AdminApiName>(
  name: N,
  schema: (typeof kafka)[N],
  { extend, fail }: AdminApi<N>,
): ServedApi {
  const api = schema as kafka.Api;
  return {
    api,
    announced: api.versions,
    read: (body, context, version) =>
      ({ api: name, ...body, ...extend?.(body as RequestBody<N>, context, version) }) as AdminRequest,
    respond: (reply, body) => ('body' in reply ? reply.body : fail(body as RequestBody<N>, errorOf(reply))) as object,
  };
}

const firstWithTopicIds = 6;
const byName = (names: readonly string[]) => names.map((name) => ({ name, topicId: kafka.zeroUuid }));

const partitionsOf = ({ topics }: RequestBody<'deleteRecords' | 'alterPartitionReassignments'>) =>
  topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex }) => ({ topic: name, partition: partitionIndex })),
  );

const failEachResource = (
  { resources }: RequestBody<'describeConfigs' | 'alterConfigs' | 'incrementalAlterConfigs'>,
  errorCode: number,
) => resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName, ...outcome(errorCode) }));

export const servedAdminApis: readonly ServedApi[] = [
  serveAdmin('createTopics', kafka.createTopics, {
    fail: ({ topics }, errorCode) => ({ topics: topics.map(({ name }) => ({ name, ...outcome(errorCode) })) }),
  }),
  serveAdmin('deleteTopics', kafka.deleteTopics, {
    extend: ({ topics, topicNames }, _context, version) => ({
      topics: version < firstWithTopicIds ? byName(topicNames) : topics,
    }),
    fail: ({ topics, topicNames }, errorCode) => ({
      responses: [...byName(topicNames), ...topics].map((topic) => ({ ...topic, errorCode })),
    }),
  }),
  serveAdmin('createPartitions', kafka.createPartitions, {
    fail: ({ topics }, errorCode) => ({ results: topics.map(({ name }) => ({ name, errorCode })) }),
  }),
  serveAdmin('deleteRecords', kafka.deleteRecords, {
    extend: (body) => ({ partitions: partitionsOf(body) }),
    fail: ({ topics }, errorCode) => ({
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode, lowWatermark: -1n })),
      })),
    }),
  }),
  serveAdmin('describeConfigs', kafka.describeConfigs, {
    fail: (body, errorCode) => ({ results: failEachResource(body, errorCode) }),
  }),
  serveAdmin('alterConfigs', kafka.alterConfigs, {
    fail: (body, errorCode) => ({ responses: failEachResource(body, errorCode) }),
  }),
  serveAdmin('incrementalAlterConfigs', kafka.incrementalAlterConfigs, {
    fail: (body, errorCode) => ({ responses: failEachResource(body, errorCode) }),
  }),
  serveAdmin('electLeaders', kafka.electLeaders, {
    extend: ({ electionType, topicPartitions }, { controller }) => {
      const named = topicPartitions?.flatMap(({ topic, partitions }) =>
        partitions.map((partition) => ({ topic, partition })),
      );
      return { partitions: isElectionType(electionType) ? (named ?? controller.partitionNames) : [] };
    },
    fail: (_body, errorCode) => ({ errorCode }),
  }),
  serveAdmin('alterPartitionReassignments', kafka.alterPartitionReassignments, {
    extend: (body) => ({ partitions: partitionsOf(body) }),
    fail: ({ allowReplicationFactorChange }, errorCode) => ({ allowReplicationFactorChange, errorCode }),
  }),
  serveAdmin('listPartitionReassignments', kafka.listPartitionReassignments, {
    extend: ({ topics }, { controller }) => ({
      partitions: topics === null ? controller.partitionNames : partitionsByIndex(topics),
    }),
    fail: (_body, errorCode) => ({ errorCode }),
  }),
];
