import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { byTopic, type PartitionName } from '../config/partition-name.ts';
import type { Controller } from '../replication/controller.ts';
import { noLeader } from '../replication/leadership.ts';
import { isMoving } from '../replication/placement.ts';
import { type AdminRequest, type Outcome, outcome, type RequestBody, type ResponseBody } from './admin-messages.ts';

const { ELECTION_NOT_NEEDED, INVALID_REQUEST, NONE, UNKNOWN_TOPIC_OR_PARTITION } = protocolErrorCodes;

const done = outcome(NONE);

/** Validates a replica assignment; returns the error or null. */
export function wrongReplicas(brokerIds: readonly number[], known: readonly number[]): string | null {
  const includes = 'The manual partition assignment includes';
  if (brokerIds.length === 0) return `${includes} an empty replica list.`;
  const unknownId = brokerIds.find((brokerId) => !known.includes(brokerId));
  if (unknownId !== undefined) return `${includes} broker ${unknownId}, but no such broker is registered.`;
  const repeated = brokerIds.find((brokerId, index) => brokerIds.indexOf(brokerId) !== index);
  return repeated === undefined ? null : `${includes} the broker ${repeated} more than once.`;
}

const [preferredElection, uncleanElection] = [0, 1];
export const isElectionType = (type: number): boolean => type === preferredElection || type === uncleanElection;

export function electLeaders(
  controller: Controller,
  { electionType, topicPartitions, partitions }: AdminRequest<'electLeaders'>,
): ResponseBody<'electLeaders'> {
  if (!isElectionType(electionType)) {
    const refusal = outcome(INVALID_REQUEST, `Unknown election type ${electionType}`);
    return {
      errorCode: INVALID_REQUEST,
      replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
        topic,
        partitionResult: partitions.map((partitionId) => ({ partitionId, ...refusal })),
      })),
    };
  }
  const results = partitions.map((name) => ({
    topic: name.topic,
    partitionId: name.partition,
    ...electLeader(controller, name, electionType === uncleanElection),
  }));
  const requested = topicPartitions?.map(({ topic }) => topic);
  return {
    replicaElectionResults: byTopic(results, requested).map(([topic, all]) => ({
      topic,
      // A request for all partitions reports only those that needed an election.
      partitionResult: all.filter(({ errorCode }) => topicPartitions !== null || errorCode !== ELECTION_NOT_NEEDED),
    })),
  };
}

/**
 * Elects the preferred replica if it is in sync. With `isUnclean`, elects any live replica of a leaderless partition.
 */
function electLeader(controller: Controller, { topic, partition }: PartitionName, isUnclean: boolean): Outcome {
  const found = controller.partition(topic, partition);
  if (found === undefined) {
    const isTopic = controller.topicId(topic) !== undefined;
    return outcome(
      UNKNOWN_TOPIC_OR_PARTITION,
      isTopic ? `No such partition as ${topic}-${partition}` : `No such topic as ${topic}`,
    );
  }
  const { leader, isr } = found.leadership;
  const preferred = found.assigned[0]!;
  if (isUnclean ? leader !== noLeader : leader === preferred)
    return outcome(ELECTION_NOT_NEEDED, 'Leader election not needed for topic partition.');
  if (isUnclean) {
    const isUp = (brokerId: number): boolean => controller.isAvailable(brokerId);
    if (!found.assigned.some(isUp))
      return outcome(
        protocolErrorCodes.ELIGIBLE_LEADERS_NOT_AVAILABLE,
        'Eligible topic partition leaders are not available.',
      );
    // Kafka takes the first live replica, however short its log.
    controller.uncleanElection(found, found.assigned.find(isUp));
  } else {
    if (!isr.includes(preferred) || !controller.isAvailable(preferred))
      return outcome(protocolErrorCodes.PREFERRED_LEADER_NOT_AVAILABLE, 'The preferred leader was not available.');
    controller.moveLeader(found, preferred);
  }
  return done;
}

export function alterPartitionReassignments(
  controller: Controller,
  { topics, allowReplicationFactorChange }: RequestBody<'alterPartitionReassignments'>,
): ResponseBody<'alterPartitionReassignments'> {
  const results = topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partitionIndex, replicas }) => ({
      topic,
      partitionIndex,
      ...movePartition(controller, { topic, partition: partitionIndex }, replicas, allowReplicationFactorChange),
    })),
  );
  const requested = topics.map(({ name }) => name);
  return {
    allowReplicationFactorChange,
    errorMessage: topics.length === 0 ? '' : null,
    responses: byTopic(results, requested).map(([name, partitions]) => ({ name, partitions })),
  };
}

/** Starts a partition reassignment, or cancels it if `replicas` is null. */
function movePartition(
  controller: Controller,
  { topic, partition }: PartitionName,
  replicas: readonly number[] | null,
  mayResize: boolean,
): Outcome {
  const found = controller.partition(topic, partition);
  if (found === undefined) {
    const isTopic = controller.topicId(topic) !== undefined;
    return outcome(
      UNKNOWN_TOPIC_OR_PARTITION,
      isTopic ? `Unable to find partition ${topic}:${partition}.` : `Unable to find a topic named ${topic}.`,
    );
  }
  const { placement } = found;
  if (replicas === null) {
    if (!isMoving(placement)) return outcome(protocolErrorCodes.NO_REASSIGNMENT_IN_PROGRESS);
    return found.cancelMove()
      ? done
      : outcome(
          protocolErrorCodes.INVALID_REPLICA_ASSIGNMENT,
          `Unable to revert partition assignment for ${topic}:${partition} because it would require an unclean leader election.`,
        );
  }
  const wrong = wrongReplicas(replicas, controller.brokerIds);
  if (wrong !== null) return outcome(protocolErrorCodes.INVALID_REPLICA_ASSIGNMENT, wrong);
  const count = placement.replicas.length - placement.removing.length;
  if (!mayResize && replicas.length !== count)
    return outcome(
      protocolErrorCodes.INVALID_REPLICATION_FACTOR,
      `The replication factor is changed from ${count} to ${replicas.length}`,
    );
  controller.moveTo(found, replicas);
  return done;
}

export function listPartitionReassignments(
  controller: Controller,
  { partitions }: AdminRequest<'listPartitionReassignments'>,
): ResponseBody<'listPartitionReassignments'> {
  const moving = partitions.flatMap(({ topic, partition }) => {
    const placement = controller.partition(topic, partition)?.placement;
    if (placement === undefined || !isMoving(placement)) return [];
    const { replicas, adding, removing } = placement;
    return [{ topic, partitionIndex: partition, replicas, addingReplicas: adding, removingReplicas: removing }];
  });
  return { errorMessage: null, topics: byTopic(moving).map(([name, partitions]) => ({ name, partitions })) };
}
