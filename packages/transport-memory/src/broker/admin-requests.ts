import { protocolErrorCodes as code } from '@sendonce/kafka-protocol';
import { isInternal } from '../config/internal-topics.ts';
import type { Controller } from '../replication/controller.ts';
import type { AdminApiName, AdminRequest, RequestBody, ResponseBody } from './admin-messages.ts';
import { alterConfigs, describeConfigs } from './config-requests.ts';
import { alterPartitionReassignments, electLeaders, listPartitionReassignments } from './placement-requests.ts';
import { createPartitions, createTopics, deleteTopics } from './topic-requests.ts';

/** Returns the body of Kafka's response. The broker completes every admin request at once. */
export function handleAdminRequest(
  controller: Controller,
  brokerId: number,
  request: AdminRequest,
): ResponseBody<AdminApiName> {
  switch (request.api) {
    case 'createTopics':
      return createTopics(controller, brokerId, request);
    case 'deleteTopics':
      return deleteTopics(controller, request);
    case 'createPartitions':
      return createPartitions(controller, request);
    case 'deleteRecords':
      return deleteRecords(controller, brokerId, request);
    case 'describeConfigs':
      return describeConfigs(controller, brokerId, request);
    case 'alterConfigs':
    case 'incrementalAlterConfigs':
      return alterConfigs(controller, brokerId, request);
    case 'electLeaders':
      return electLeaders(controller, request);
    case 'alterPartitionReassignments':
      return alterPartitionReassignments(controller, request);
    case 'listPartitionReassignments':
      return listPartitionReassignments(controller, request);
  }
}

function deleteRecords(
  controller: Controller,
  brokerId: number,
  { topics }: RequestBody<'deleteRecords'>,
): ResponseBody<'deleteRecords'> {
  return {
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex, offset }) => ({
        partitionIndex,
        ...deleteRecordsBefore(controller, brokerId, name, partitionIndex, Number(offset)),
      })),
    })),
  };
}

/** Makes `offset` the partition's log start offset. An offset of -1 means the high watermark. */
function deleteRecordsBefore(
  controller: Controller,
  brokerId: number,
  topic: string,
  partition: number,
  offset: number,
) {
  const refuse = (errorCode: number) => ({ errorCode, lowWatermark: -1n });
  const found = controller.partition(topic, partition);
  if (found === undefined) return refuse(code.UNKNOWN_TOPIC_OR_PARTITION);
  if (isInternal(topic)) return refuse(code.INVALID_TOPIC_EXCEPTION);
  if (found.leader?.brokerId !== brokerId) return refuse(code.NOT_LEADER_OR_FOLLOWER);
  const { config, highWatermark, log } = found.leader.replica;
  if (!config.isDeletable) return refuse(code.POLICY_VIOLATION);
  if (offset < -1 || offset > highWatermark) return refuse(code.OFFSET_OUT_OF_RANGE);
  found.deleteRecordsBefore(offset === -1 ? highWatermark : offset);
  return { errorCode: code.NONE, lowWatermark: BigInt(log.logStartOffset) };
}
