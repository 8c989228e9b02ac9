/** Finds the groups that read a topic, and how far each has come. */
import { isOfTopic } from '../group/committed-offsets.ts';
import type { GroupShard } from '../group/group-shard.ts';

export interface Reader {
  readonly groupId: string;
  /** By partition. A partition without an offset is unread. */
  readonly offsets: ReadonlyMap<number, number>;
  /** Whether the group replays dead letters, of which some before its offsets may still be open. */
  readonly leavesGaps: boolean;
}

/** The commits of such a group store another group's skips or errors. */
const skipsSuffix = '.sendonce-skips';
const resolutionsMark = '; sendonce resolutions';

/** A group counts if it has an offset of the topic, or a member that subscribes to it. */
export function readersOf(shards: readonly GroupShard[], topic: string, topicId: string): Reader[] {
  return shards.flatMap((shard) => {
    const { offsets } = shard.log;
    const subscribers = shard.subscribersOf(topic);
    return [...new Set([...subscribers, ...offsets.groupIds])].flatMap((groupId): Reader[] => {
      const own = offsets.all(groupId).filter(([name, each]) => name.topic === topic && isOfTopic(each, topicId));
      if (groupId.endsWith(skipsSuffix) || (own.length === 0 && !subscribers.includes(groupId))) return [];
      return [
        {
          groupId,
          offsets: new Map(own.map(([{ partition }, { offset }]) => [partition, offset])),
          leavesGaps: own.some(([, { metadata }]) => metadata.endsWith(resolutionsMark)),
        },
      ];
    });
  });
}

/** Returns the offset below which a partition has been read by at least one group, and by all of them. */
export const readTo = (readers: readonly Reader[], partition: number): number =>
  readers.length === 0 ? 0 : Math.min(...readers.map(({ offsets }) => offsets.get(partition) ?? 0));
