import { nameOf } from '../../../model/topic-partition.ts';
import { heldKeysIn } from '../../../partition/commit-metadata.ts';
import { offsetRetentionMs } from '../topic-groups.ts';
import type { Resolution } from './resolutions.ts';
import type { TargetGroup } from './target-groups.ts';

// A replay is addressed to one group, and all others skip it. If that group was renamed or misspelt, nobody handles the replay, although
// its dead letter counts as resolved. So a replay with `forGroup` also takes the dead letters whose earlier replays were not read.
//
// A wrong "not read" would repeat an effect, since the new group has its own deduplication keys. The evidence is therefore the earlier
// group's committed offset, which must not have passed the replay. A missing offset alone shows nothing: the group may have read the replay
// long ago, before its offsets expired or were deleted. It counts only if the offset was missing when the replay was written too, and if
// that was too recent for an offset to be committed and to expire in between.
//
// @limit Dead letters: If you have replayed for the wrong group, `list` hides those dead letters although nobody has handled them. Replay
// again with the right `--for-group`, which sends the events that the wrong group never read. A group that does not exist looks the same as
// one that has yet to start. Do this within seven days, while Kafka keeps the offsets that show what a group has read.

/** What Kafka shows now of the groups and topics that earlier replays went to. */
export interface ReplayEvidence {
  /** By group ID. A group that could not be described is missing. */
  readonly groups: ReadonlyMap<string, TargetGroup>;
  readonly topicIdOf: (topic: string) => string | undefined;
  readonly nowMs: number;
}

/** Whether `resolution` is a replay that its group has evidently not read, and is not about to read. */
export function isUnread({ atMs, to }: Resolution, { groups, topicIdOf, nowMs }: ReplayEvidence): boolean {
  if (to === null || to.group === null || to.partition === null || to.offset === null) return false;
  const group = groups.get(to.group);
  if (!group || group.members.topics === null || group.members.topics.has(to.topic)) return false;
  // The offsets of a recreated topic say nothing about a record of the earlier one.
  if (to.topicId !== undefined && to.topicId !== topicIdOf(to.topic)) return false;
  const commit = group.offsets.get(nameOf({ topic: to.topic, partition: to.partition }));
  if (commit === undefined) return to.hadNoOffset === true && nowMs - atMs < offsetRetentionMs;
  // With `holdKeys` or `concurrency`, a group reads beyond its committed offset.
  return (heldKeysIn(commit.metadata, commit.offset)?.readTo ?? commit.offset) <= to.offset;
}
