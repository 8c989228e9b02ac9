import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Controller } from '../replication/controller.ts';
import { noLeader } from '../replication/leadership.ts';
import { isMoving } from '../replication/placement.ts';
import { type MovingPartition, type Outcome, outcome, type Reassignment } from './admin-messages.ts';
import type { PartitionName } from './requests.ts';

const { NONE, UNKNOWN_TOPIC_OR_PARTITION } = protocolErrorCodes;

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

/**
 * Elects the preferred replica if it is in sync. With `isUnclean`, elects any live replica of a leaderless partition.
 */
export function electLeader(controller: Controller, { topic, partition }: PartitionName, isUnclean: boolean): Outcome {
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
    return outcome(protocolErrorCodes.ELECTION_NOT_NEEDED, 'Leader election not needed for topic partition.');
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

/** Starts a partition reassignment, or cancels one (`replicas: null`). */
export function movePartition(
  controller: Controller,
  { topic, partition, replicas }: Reassignment,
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

/** Partitions with a reassignment in progress. */
export function movingPartitions(controller: Controller, partitions: readonly PartitionName[]): MovingPartition[] {
  return partitions.flatMap(({ topic, partition }) => {
    const placement = controller.partition(topic, partition)?.placement;
    return placement !== undefined && isMoving(placement) ? [{ topic, partition, ...placement }] : [];
  });
}
