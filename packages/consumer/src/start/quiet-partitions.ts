// A KafkaJS application may commit only what it handles, and its commits have no partition count. An uncommitted partition above the
// committed ones was then either added, or has been quiet since before the group's first start. Reading the latter whole would handle its
// history. The records tell them apart: the first of an added partition is newer than all that the group has passed.
import { SendonceError } from '@sendonce/foundation';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { type GroupOffset, type LogLookup, positionsAt } from '../partition/start-offsets.ts';

/** Whether a partition has no record from before those that `commits`, of the same topic, have passed. Rejects if a leader is missing. */
export async function lacksHistory(
  lookup: LogLookup,
  partition: TopicPartition,
  commits: readonly GroupOffset[],
): Promise<boolean> {
  const at = async (partitions: readonly TopicPartition[], timeMs: number): ReturnType<typeof positionsAt> => {
    const found = await positionsAt(lookup, partitions, new Date(timeMs));
    if (found.size === partitions.length) return found;
    const what = `Cannot tell whether ${nameOf(partition)} was added: not every leader of its topic returned an offset.`;
    throw new SendonceError(what, { code: 'OFFSETS_UNKNOWN', retriable: true });
  };
  const { timestamp } = (await at([partition], 0)).get(nameOf(partition))!;
  if (timestamp < 0) return true;
  const firstNewer = await at(commits, timestamp);
  return commits.every((commit) => firstNewer.get(nameOf(commit))!.offset >= commit.offset);
}
