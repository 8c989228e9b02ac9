import type { ReplayRoute } from '../../../failure/dead-letter-record.ts';
import { topicsOf } from '../topic-groups.ts';
import type { KeyEffects } from './later-events.ts';
import { isRetryTopicOf } from './selector.ts';
import type { TargetGroup } from './target-groups.ts';

/** A reason not to replay. */
export interface Risk {
  /** Whether Kafka shows that the replay would be lost or would destroy data. Any other risk may be exactly what the caller wants. */
  readonly isHarm: boolean;
  /** The explanation for the operator, in whole sentences, with what to do instead. */
  readonly text: string;
}

const harm = (text: string): Risk[] => [{ isHarm: true, text }];
const warning = (text: string): Risk[] => [{ isHarm: false, text }];
const deadLetters = (count: number): string => `${count} dead letter${count === 1 ? '' : 's'}`;
const ifRenamed =
  'If it was renamed or misspelt, replay them with --for-group or forGroup, which also works after this run.';

/**
 * Returns the risks that a replay does not reach `group`. If the group could not be described, `targetGroup` says why.
 *
 * A group that is not reading the original topic may be in the middle of a deploy, so that is only a warning. Any other topic may belong to
 * somebody else, and needs evidence that it is the group's.
 */
export function risksOfRoute(
  group: string,
  { origin, target: { topic } }: ReplayRoute,
  targetGroup: TargetGroup | string,
): Risk[] {
  if (typeof targetGroup === 'string')
    return warning(`It is unknown whether group "${group}" reads "${topic}". ${targetGroup}`);
  const { members, offsets } = targetGroup;
  const hasOffsets = topicsOf(offsets).has(topic);
  const isOriginal = topic === origin.topic;
  if (members.count > 0 && members.topics !== null) {
    if (members.topics.has(topic)) return [];
    const what = `No member of group "${group}" reads "${topic}"`;
    return isOriginal
      ? warning(`${what}, so its dead letters wait there until one does.`)
      : harm(`${what}, so it would miss its dead letters there.`);
  }
  if (members.count > 0)
    return hasOffsets ? [] : warning(`Group "${group}" is rebalancing, so it is unknown whether it reads "${topic}".`);
  if (hasOffsets)
    return warning(
      `Group "${group}" has no member, so its dead letters wait in "${topic}" until it starts. ${ifRenamed}`,
    );
  const what = `Group "${group}" has no member and no offsets in "${topic}"`;
  return isOriginal || isRetryTopicOf(group, topic)
    ? warning(`${what}, so it gets its dead letters only if it starts at an earlier offset. ${ifRenamed}`)
    : harm(`${what}, so it would miss its dead letters there.`);
}

/** Returns the risk of replaying `count` dead letters whose earlier replay `group` has not read. */
export function risksOfRepeat(group: string, count: number): Risk[] {
  return warning(
    `Group "${group}" has not read the earlier replay of ${deadLetters(count)}, which this run repeats for another group. If "${group}" starts, both handle the events.`,
  );
}

/** Returns the risks that replayed events from `topic` are handled after later events of the same key. */
export function risksOfOrder(topic: string, { late, unchecked, reason }: KeyEffects): Risk[] {
  const overtaken = `${deadLetters(late)} from "${topic}" would run after later events of the same key, and may undo their effects.`;
  const advice = 'Discard what is outdated, or let the handler compare message.sourceTimestamp.';
  const unknown = `${deadLetters(unchecked)} from "${topic}" could not be checked for later events of the same key. ${reason}`;
  return [...(late > 0 ? warning(`${overtaken} ${advice}`) : []), ...(unchecked > 0 ? warning(unknown) : [])];
}

/** How many replays to a topic would replace their key's last record there, and for how many that is unknown. */
export type Replacements = Pick<KeyEffects, 'replacing' | 'possiblyReplacing'>;

/**
 * Returns the risk that replays replace their keys' current values, if `topic` is compacted. `policy` is its `cleanup.policy`, or `null` if
 * that cannot be read.
 */
export function risksOfCompaction(
  topic: string,
  policy: string | null,
  { replacing, possiblyReplacing }: Replacements,
): Risk[] {
  const letters = deadLetters(replacing + possiblyReplacing);
  const effect = 'replace the current value of the same key for every reader.';
  if (policy === null)
    return warning(
      `If "${topic}" is compacted, ${letters} may ${effect} This user needs DESCRIBE_CONFIGS on it to check that.`,
    );
  if (!policy.includes('compact')) return [];
  const advice = 'Replay to a retry topic of the group, with --to or the option to.';
  return replacing > 0
    ? harm(`Topic "${topic}" is compacted, so ${letters} may ${effect} ${advice}`)
    : warning(`Topic "${topic}" is compacted, and it is unknown whether ${letters} would ${effect}`);
}
