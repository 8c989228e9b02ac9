import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { committedOffsets, type GroupLookup, type LogLookup, offsetsAt } from './start-offsets.ts';

/** The group's committed offset for a partition, whichever member owns it. */
export interface CommittedOffset extends TopicPartition {
  /** The offset of the next event to handle, or `null` if the group has committed none. */
  readonly committed: bigint | null;
}

/** A committed offset with its consumer lag. */
export interface PartitionLag extends CommittedOffset {
  /** The offset after the last readable record. */
  readonly end: bigint;
  /** The number of offsets from `committed` to `end`. It counts from the log's start if that is later, or the group has committed none. */
  readonly lag: bigint;
}

/** Fetches the group's committed offsets for all partitions of `topics` that the cached metadata lists. */
export async function committedOf(
  lookup: Required<GroupLookup>,
  topics: readonly string[],
): Promise<CommittedOffset[]> {
  const all = topics.flatMap((topic) => lookup.cluster.partitionsOf(topic));
  const request = () => committedOffsets(lookup, all, { isStable: false });
  // This request shares its connection with commits and fails if one of them times out, so it is retried once.
  const offsets = await request().catch(request);
  return all.map((partition) => {
    const offset = offsets.get(nameOf(partition))?.offset;
    return { ...partition, committed: offset === undefined ? null : BigInt(offset) };
  });
}

export async function lagOf(lookup: LogLookup, all: readonly CommittedOffset[]): Promise<PartitionLag[]> {
  const [earliest, ends] = await Promise.all([offsetsAt(lookup, all, 'earliest'), offsetsAt(lookup, all, 'latest')]);
  return all.flatMap((partition): PartitionLag[] => {
    const end = ends.get(nameOf(partition));
    const first = earliest.get(nameOf(partition));
    if (end === undefined || first === undefined) return [];
    const next = Math.max(Number(partition.committed ?? 0), first);
    return [{ ...partition, end: BigInt(end), lag: BigInt(Math.max(0, end - next)) }];
  });
}
