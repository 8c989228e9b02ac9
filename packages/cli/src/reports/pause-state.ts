/** Decides from a group's commits and pause requests what is paused, and who has obeyed. It does no I/O. */
import { type PauseRequest, pausedAtMs, pauseMarkIn } from '@sendonce/consumer/operations';
import type { Group, Member } from '../kafka/groups.ts';
import type { PauseRequests } from '../kafka/pauses.ts';
import { isClientRetryTopicOf } from '../model/topic-names.ts';

export interface PausedTopic {
  readonly topic: string;
  readonly since: string;
  /** A retry topic is paused while any other topic of its group is. */
  readonly isRetryTopic: boolean;
}

/** A member whose commits do not show yet that it has paused, or resumed. */
export interface UnconfirmedMember extends Pick<Member, 'memberId' | 'clientId' | 'host' | 'partitions'> {
  /** Whether some of these partitions should be paused, and may still run. Otherwise they should run, and are still paused. */
  readonly mayRun: boolean;
}

export interface PauseState {
  readonly paused: readonly PausedTopic[];
  readonly unconfirmed: readonly UnconfirmedMember[];
  /** The partitions that are unconfirmed while Kafka does not say who has them, as during a rebalance. */
  readonly unattributed: readonly string[];
}

const topicOf = (partition: string): string => partition.slice(0, partition.lastIndexOf('-'));

function marksOf({ commits, metadata }: Group) {
  return [...commits].flatMap(([partition, offset]) => {
    const mark = pauseMarkIn(metadata.get(partition), Number(offset));
    return mark === null ? [] : [{ ...mark, partition, topic: topicOf(partition) }];
  });
}

/** A retry topic with a name of its own is recognised once it is paused. Until then, treating it like any other topic does no harm. */
export function isRetryTopicOf(group: Group, topic: string): boolean {
  return (
    isClientRetryTopicOf(group.id, topic) || marksOf(group).some((each) => each.topic === topic && each.isOfRetryTopic)
  );
}

export function pauseStateOf(group: Group, requests: PauseRequests): PauseState {
  const { topics, memberList, commits } = group;
  const marks = marksOf(group);
  if (requests.size + marks.length === 0) return { paused: [], unconfirmed: [], unattributed: [] };
  const main = topics.filter((topic) => !isRetryTopicOf(group, topic));
  const paused = topics.flatMap((topic): PausedTopic[] => {
    const isRetryTopic = !main.includes(topic);
    const times = marks.filter((each) => each.topic === topic).map(({ atMs }) => atMs);
    const atMs = pausedAtMs(isRetryTopic ? main : [topic], requests, times.length === 0 ? null : Math.max(...times));
    return atMs === null ? [] : [{ topic, since: new Date(atMs).toJSON(), isRetryTopic }];
  });
  const marked = new Set(marks.map(({ partition }) => partition));
  const isPaused = (partition: string): boolean => paused.some(({ topic }) => topic === topicOf(partition));
  const isUnconfirmed = (partition: string): boolean =>
    topics.includes(topicOf(partition)) && isPaused(partition) !== marked.has(partition);
  const unconfirmed = (memberList ?? []).flatMap(({ memberId, clientId, host, partitions: all }) => {
    const partitions = all.filter(isUnconfirmed);
    return partitions.length === 0 ? [] : [{ memberId, clientId, host, partitions, mayRun: partitions.some(isPaused) }];
  });
  const areOwnersKnown = memberList?.every((member) => member.topics.length > 0) ?? false;
  return { paused, unconfirmed, unattributed: areOwnersKnown ? [] : [...commits.keys()].filter(isUnconfirmed) };
}

/**
 * Returns the requests that pause or resume one topic, or with `null` the whole group. Every topic gets one, since Kafka expires each by
 * itself, and those that remain must not contradict the marks.
 */
export function requestsAfter(
  group: Group,
  requests: PauseRequests,
  { topic, isPaused, nowMs }: { readonly topic: string | null; readonly isPaused: boolean; readonly nowMs: number },
): PauseRequests {
  const atMs = Math.max(nowMs, ...[...requests.values(), ...marksOf(group)].map((each) => each.atMs + 1));
  const { paused } = pauseStateOf(group, requests);
  const requestOf = (name: string): PauseRequest => {
    if (topic === null || name === topic) return { isPaused, isForGroup: topic === null, atMs };
    const since = paused.find((each) => each.topic === name)?.since;
    if (since !== undefined) return { isPaused: true, isForGroup: false, atMs: Date.parse(since) };
    // A topic that the group no longer reads keeps its request, in case a deploy brings it back.
    const former = group.topics.includes(name) ? undefined : requests.get(name);
    return { isPaused: false, atMs, ...former, isForGroup: false };
  };
  return new Map([...group.topics, ...requests.keys()].map((name) => [name, requestOf(name)]));
}
