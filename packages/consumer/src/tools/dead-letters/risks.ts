import type { Members } from '../topic-groups.ts';
import type { KeyEffects } from './later-events.ts';

/** A reason not to replay. */
export interface Risk {
  /** Whether Kafka shows that the replay would be lost or would destroy data. Any other risk may be exactly what the caller wants. */
  readonly isHarm: boolean;
  /** The explanation for the operator, in whole sentences, with what to do instead. */
  readonly text: string;
}

/** What Kafka shows of the group that a replay is for. */
export interface TargetGroup {
  readonly members: Members;
  /** Whether the group has committed offsets in the topic that the replay goes to. */
  readonly hasOffsets: boolean;
  /** Whether the replay is allowed even if the group is stopped and has no offsets in that topic (see `acceptsUnusedRetryTopic`). */
  readonly isAccepted: boolean;
  /** If the target group is stopped: a running group that reads the replay's topic or the original one, and so may be its successor. */
  readonly runningReader: string | null;
}

const harm = (text: string): Risk[] => [{ isHarm: true, text }];
const warning = (text: string): Risk[] => [{ isHarm: false, text }];
const deadLetters = (count: number): string => `${count} dead letter${count === 1 ? '' : 's'}`;
const ifRenamed = 'If it was renamed, name the new group with --for-group or forGroup.';

/** Returns the risks that a replay to `topic` does not reach `group`. `targetGroup` is `null` if this user may not describe the group. */
export function risksOfRoute(group: string, topic: string, targetGroup: TargetGroup | null): Risk[] {
  if (targetGroup === null)
    return warning(
      `It is unknown whether group "${group}" reads "${topic}". This user needs DESCRIBE on the group and its topics.`,
    );
  const { members, hasOffsets, isAccepted, runningReader } = targetGroup;
  if (members.count > 0 && members.topics !== null)
    return members.topics.has(topic)
      ? []
      : harm(`No member of group "${group}" reads "${topic}", so it would miss its dead letters there.`);
  if (members.count > 0)
    return hasOffsets ? [] : warning(`Group "${group}" is rebalancing, and has no offsets in "${topic}". Try again.`);
  if (!hasOffsets && !isAccepted)
    return harm(
      `Group "${group}" has no member and no offsets in "${topic}", so it may never read its dead letters there. Start the group first. ${ifRenamed}`,
    );
  if (runningReader === null)
    return warning(`Group "${group}" has no member, so nothing shows that it will read "${topic}". ${ifRenamed}`);
  return harm(
    `Group "${group}" has no member, while "${runningReader}" reads the same events. Start the group first. ${ifRenamed}`,
  );
}

/** Returns the risks that replayed events from `topic` are handled after later events of the same key. */
export function risksOfOrder(topic: string, { late, unchecked, reason }: KeyEffects): Risk[] {
  const overtaken = `${deadLetters(late)} from "${topic}" would run after later events of the same key, and may undo their effects.`;
  const advice = 'Discard what is outdated, or let the handler compare message.sourceTimestamp.';
  const unknown = `${deadLetters(unchecked)} from "${topic}" could not be checked for later events of the same key. ${reason}`;
  return [...(late > 0 ? warning(`${overtaken} ${advice}`) : []), ...(unchecked > 0 ? warning(unknown) : [])];
}

/**
 * Returns the risk that `count` replays replace their keys' current values, if `topic` is compacted. `policy` is its `cleanup.policy`, or
 * `null` if that cannot be read.
 */
export function risksOfCompaction(topic: string, policy: string | null, count: number): Risk[] {
  const effect = `${deadLetters(count)} may replace the current value of the same key for every reader.`;
  const advice = 'Replay to a retry topic of the group, with --to or the option to.';
  if (policy === null)
    return warning(`If "${topic}" is compacted, ${effect} This user needs DESCRIBE_CONFIGS on it to check that.`);
  return policy.includes('compact') ? harm(`Topic "${topic}" is compacted, so ${effect} ${advice}`) : [];
}
