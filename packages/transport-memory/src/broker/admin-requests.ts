import { protocolErrorCodes as code } from '@sendonce/kafka-protocol';
import { isInternal } from '../config/internal-topics.ts';
import type { Controller } from '../replication/controller.ts';
import type { AdminReply, AdminRequest, RecordsToDelete } from './admin-messages.ts';
import { alterConfigs, describeConfigs } from './config-requests.ts';
import { electLeader, movePartition, movingPartitions } from './placement-requests.ts';
import { createPartitions, createTopics, deleteTopics } from './topic-requests.ts';

export function handleAdminRequest(controller: Controller, brokerId: number, request: AdminRequest): AdminReply {
  const { api } = request;
  switch (api) {
    case 'createTopics':
      return { api, topics: createTopics(controller, brokerId, request.topics, request.validateOnly) };
    case 'deleteTopics':
      return { api, topics: deleteTopics(controller, request.topics) };
    case 'createPartitions':
      return { api, topics: createPartitions(controller, request.topics, request.validateOnly) };
    case 'deleteRecords':
      return { api, partitions: request.partitions.map((each) => deleteRecords(controller, brokerId, each)) };
    case 'describeConfigs':
      return { api, resources: describeConfigs(controller, brokerId, request.resources) };
    case 'alterConfigs':
    case 'incrementalAlterConfigs':
      return { api, resources: alterConfigs(controller, brokerId, request) };
    case 'electLeaders':
      return {
        api,
        partitions: request.partitions.map((name) => ({
          ...name,
          ...electLeader(controller, name, request.isUnclean),
        })),
      };
    case 'alterPartitionReassignments':
      return {
        api,
        partitions: request.partitions.map((position) => ({
          ...position,
          ...movePartition(controller, position, request.mayResize),
        })),
      };
    case 'listPartitionReassignments':
      return { api, partitions: movingPartitions(controller, request.partitions) };
  }
}

function deleteRecords(controller: Controller, brokerId: number, { topic, partition, offset }: RecordsToDelete) {
  const refuse = (errorCode: number) => ({ errorCode, lowWatermark: -1 });
  const found = controller.partition(topic, partition);
  if (found === undefined) return refuse(code.UNKNOWN_TOPIC_OR_PARTITION);
  if (isInternal(topic)) return refuse(code.INVALID_TOPIC_EXCEPTION);
  if (found.leader?.brokerId !== brokerId) return refuse(code.NOT_LEADER_OR_FOLLOWER);
  const { config, highWatermark, log } = found.leader.replica;
  if (!config.isDeletable) return refuse(code.POLICY_VIOLATION);
  if (offset < -1 || offset > highWatermark) return refuse(code.OFFSET_OUT_OF_RANGE);
  found.deleteRecordsBefore(offset === -1 ? highWatermark : offset);
  return { errorCode: code.NONE, lowWatermark: log.logStartOffset };
}
