import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import type { Controller } from '../replication/controller.ts';
import { noLeader } from '../replication/leadership.ts';
import { isMoving } from '../replication/placement.ts';
import type { MovingPartition, NewPlace, PartitionName, PartitionVerdict } from './requests.ts';

const { NONE, UNKNOWN_TOPIC_OR_PARTITION } = protocolErrorCodes;

type Verdict = Pick<PartitionVerdict, 'errorCode' | 'errorMessage'>;

const verdict = (errorCode: number, errorMessage: string | null = null): Verdict => ({ errorCode, errorMessage });
const done = verdict(NONE);

/** What is wrong with the brokers that a partition is to have; null: nothing. */
export function wrongReplicas(brokerIds: readonly number[], known: readonly number[]): string | null {
  const includes = 'The manual partition assignment includes';
  if (brokerIds.length === 0) return `${includes} an empty replica list.`;
  const stranger = brokerIds.find((brokerId) => !known.includes(brokerId));
  if (stranger !== undefined) return `${includes} broker ${stranger}, but no such broker is registered.`;
  const repeated = brokerIds.find((brokerId, index) => brokerIds.indexOf(brokerId) !== index);
  return repeated === undefined ? null : `${includes} the broker ${repeated} more than once.`;
}

/** Has the preferred replica lead, if it is in sync. `isUnclean`: any that is up, where none leads. */
export function electLeader(controller: Controller, { topic, partition }: PartitionName, isUnclean: boolean): Verdict {
  const found = controller.partition(topic, partition);
  if (found === undefined) {
    const isTopic = controller.topicId(topic) !== undefined;
    return verdict(
      UNKNOWN_TOPIC_OR_PARTITION,
      isTopic ? `No such partition as ${topic}-${partition}` : `No such topic as ${topic}`,
    );
  }
  const { leader, isr } = found.leadership;
  const preferred = found.assigned[0]!;
  if (isUnclean ? leader !== noLeader : leader === preferred)
    return verdict(protocolErrorCodes.ELECTION_NOT_NEEDED, 'Leader election not needed for topic partition.');
  if (isUnclean) {
    const isUp = (brokerId: number): boolean => controller.isAvailable(brokerId);
    if (!found.assigned.some(isUp))
      return verdict(
        protocolErrorCodes.ELIGIBLE_LEADERS_NOT_AVAILABLE,
        'Eligible topic partition leaders are not available.',
      );
    // Kafka takes the first one that is up, however little it has.
    controller.uncleanElection(found, found.assigned.find(isUp));
  } else {
    if (!isr.includes(preferred) || !controller.isAvailable(preferred))
      return verdict(protocolErrorCodes.PREFERRED_LEADER_NOT_AVAILABLE, 'The preferred leader was not available.');
    controller.moveLeader(found, preferred);
  }
  return done;
}

/** Has other brokers hold a partition, or leaves it where it was (`replicas: null`). */
export function movePartition(
  controller: Controller,
  { topic, partition, replicas }: NewPlace,
  mayResize: boolean,
): Verdict {
  const found = controller.partition(topic, partition);
  if (found === undefined) {
    const isTopic = controller.topicId(topic) !== undefined;
    return verdict(
      UNKNOWN_TOPIC_OR_PARTITION,
      isTopic ? `Unable to find partition ${topic}:${partition}.` : `Unable to find a topic named ${topic}.`,
    );
  }
  const { placement } = found;
  if (replicas === null) {
    if (!isMoving(placement)) return verdict(protocolErrorCodes.NO_REASSIGNMENT_IN_PROGRESS);
    return found.cancelMove()
      ? done
      : verdict(
          protocolErrorCodes.INVALID_REPLICA_ASSIGNMENT,
          `Unable to revert partition assignment for ${topic}:${partition} because it would require an unclean leader election.`,
        );
  }
  const wrong = wrongReplicas(replicas, controller.brokerIds);
  if (wrong !== null) return verdict(protocolErrorCodes.INVALID_REPLICA_ASSIGNMENT, wrong);
  const count = placement.replicas.length - placement.removing.length;
  if (!mayResize && replicas.length !== count)
    return verdict(
      protocolErrorCodes.INVALID_REPLICATION_FACTOR,
      `The replication factor is changed from ${count} to ${replicas.length}`,
    );
  controller.moveTo(found, replicas);
  return done;
}

/** Those that are on their way to other brokers. */
export function movingPartitions(controller: Controller, partitions: readonly PartitionName[]): MovingPartition[] {
  return partitions.flatMap(({ topic, partition }) => {
    const placement = controller.partition(topic, partition)?.placement;
    return placement !== undefined && isMoving(placement) ? [{ topic, partition, ...placement }] : [];
  });
}
