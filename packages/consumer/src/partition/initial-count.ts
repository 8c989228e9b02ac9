import type { GroupOffset } from './start-offsets.ts';

/**
 * How many partitions a topic had when the group started on it. `from` applies to those alone: all records of a partition that was added later
 * are new to the group. That other partitions have commits is not enough to tell, since the members of a new group commit one after another.
 *
 * `firstSeen` is the count when this consumer started, and `commits` are the group's for the topic.
 */
export function initialCountOf(firstSeen: number, commits: readonly GroupOffset[]): number {
  const recorded = commits.map(({ initialCount }) => initialCount).filter((count) => count !== null);
  if (recorded.length > 0 || commits.length === 0)
    return recorded.reduce((one, other) => Math.min(one, other), firstSeen);
  // An earlier release, another client or a tool committed. Partitions are added at the end.
  const highest = commits.reduce((most, { partition }) => Math.max(most, partition), 0);
  return Math.min(firstSeen, highest + 1);
}
