import type { ConsumerGroup, ConsumerMember } from './consumer-group.ts';
import type { TopicDirectory } from './target-assignment.ts';
import { hashOfTopics } from './target-assignment.ts';

/** Kafka's minimum and maximum intervals between regex resolutions. */
const refreshMinMs = 10_000;
const refreshMs = 600_000;

/**
 * Returns the pattern as a regular expression, or `null` if it is invalid.
 *
 * Patterns are JavaScript's regular expressions here, and RE2's in Kafka. KIP-848 groups differ in two more details: the `uniform` assignor
 * breaks ties by member ID, and Kafka 4.4 starts a group at epoch 2 and may assign partitions a moment after a member joins.
 */
export function parseRegex(regex: string): RegExp | null {
  try {
    return new RegExp(`^(?:${regex})$`);
  } catch {
    return null;
  }
}

const subscribersOf = (group: ConsumerGroup, regex: string): number =>
  [...group.members.values()].filter((member) => member.regex === regex).length;

/** Applies a change of a member's subscription regex. */
export function changeRegex(
  group: ConsumerGroup,
  before: ConsumerMember,
  after: ConsumerMember,
  { version }: Pick<TopicDirectory, 'version'>,
  nowMs: number,
): {
  readonly regexes: ConsumerGroup['regexes'];
  /** Whether the new regex is already resolved, to different topics. */
  readonly isChange: boolean;
  /** Whether the group's regexes must be resolved after the response. */
  readonly mustResolve: boolean;
} {
  const hasChanged = before.regex !== after.regex;
  const isUnused = hasChanged && before.regex !== '' && subscribersOf(group, before.regex) === 1;
  const isFirst = hasChanged && after.regex !== '' && subscribersOf(group, after.regex) === 0;
  const isChange = hasChanged && !isFirst && group.regexes.has(after.regex);
  const regexes = new Map(group.regexes);
  if (isUnused) regexes.delete(before.regex);
  const [last] = group.regexes.values();
  const refreshedAtMs = last?.resolvedMs ?? Number.NEGATIVE_INFINITY;
  const patterns = new Set([...group.members.values(), after].map(({ regex }) => regex));
  patterns.delete('');
  if (isUnused) patterns.delete(before.regex);
  const isDue =
    isFirst ||
    patterns.size !== group.regexes.size ||
    (last?.version ?? 0) < version ||
    nowMs > refreshedAtMs + refreshMs;
  return { regexes, isChange, mustResolve: patterns.size > 0 && isDue && nowMs > refreshedAtMs + refreshMinMs };
}

/** Resolves all members' regexes against the existing topics. */
export function resolveRegexes(group: ConsumerGroup, topics: TopicDirectory, nowMs: number): ConsumerGroup {
  const patterns = new Set([...group.members.values()].map(({ regex }) => regex));
  patterns.delete('');
  let isChange = false;
  const regexes = new Map(group.regexes);
  for (const pattern of patterns) {
    const parsed = parseRegex(pattern)!;
    const found = topics.names.filter((name) => parsed.test(name)).sort();
    isChange ||= found.join() !== (group.regexes.get(pattern)?.topics ?? []).join();
    regexes.set(pattern, { topics: found, version: topics.version, resolvedMs: nowMs });
  }
  const next = { ...group, regexes };
  const metadataHash = hashOfTopics(next, topics);
  if (!isChange && metadataHash === group.metadataHash) return next;
  return { ...next, metadataHash, isMetadataFresh: true, epoch: group.epoch + 1 };
}
