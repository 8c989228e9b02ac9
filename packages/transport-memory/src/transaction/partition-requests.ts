import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { PartitionName } from '../config/partition-name.ts';
import type { Partition } from '../replication/partition.ts';
import type { DescribedPartition, MarkerRequest } from './requests.ts';

type FindPartition = (topic: string, partition: number) => Partition | undefined;

const { INVALID_PRODUCER_EPOCH, NONE, NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_OR_PARTITION } = protocolErrorCodes;

export function describeProducers(brokerId: number, find: FindPartition, name: PartitionName): DescribedPartition {
  const partition = find(name.topic, name.partition);
  if (partition === undefined) return { ...name, errorCode: UNKNOWN_TOPIC_OR_PARTITION, producers: [] };
  const member = partition.member(brokerId);
  if (!member?.believesItLeads) return { ...name, errorCode: NOT_LEADER_OR_FOLLOWER, producers: [] };
  const producers = Array.from(member.replica.copyState(), ([producerId, entry]) => ({
    producerId,
    epoch: entry.epoch,
    lastSequence: entry.lastSequence,
    lastTimestampMs: entry.lastTimestampMs,
    coordinatorEpoch: entry.coordinatorEpoch,
    transactionOffset: entry.transactionOffset,
  }));
  return { ...name, errorCode: NONE, producers };
}

/** Returns an error code for each partition. */
export function writeMarkers(
  brokerId: number,
  find: FindPartition,
  { marker, partitions }: MarkerRequest,
): readonly number[] {
  return partitions.map((name) => {
    const partition = find(name.topic, name.partition);
    if (partition === undefined) return UNKNOWN_TOPIC_OR_PARTITION;
    const member = partition.member(brokerId);
    if (!member?.believesItLeads) return NOT_LEADER_OR_FOLLOWER;
    return partition.appendMarker(member, marker) === null ? INVALID_PRODUCER_EPOCH : NONE;
  });
}
