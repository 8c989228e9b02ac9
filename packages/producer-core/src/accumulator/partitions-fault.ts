import { maxPartitions, type PartitionMetadata } from '@sendonce/kafka-protocol/transport';

/**
 * What is wrong with a topic's partitions, if anything. A key's partition is counted among them, so a cluster that names one that does not
 * exist, or leaves one out, would send records where nobody reads them.
 */
export function partitionsFault(partitions: readonly PartitionMetadata[]): string | null {
  if (partitions.length === 0) return 'it has no partitions';
  if (partitions.length > maxPartitions)
    return `it has ${partitions.length} partitions, and the limit is ${maxPartitions}`;
  const at = partitions.findIndex(({ partition }, index) => partition !== index);
  return at < 0 ? null : `partition ${partitions[at]!.partition} is listed in place of partition ${at}`;
}
