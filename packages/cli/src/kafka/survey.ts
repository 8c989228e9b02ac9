import { moveOf } from '@sendonce/consumer/program';
import { mapConcurrently } from '../model/concurrency.ts';
import { type PartitionLayout, partitionsOf, type TopicLayout, Unknown } from '../model/facts.ts';
import type { Session } from '../model/session.ts';
import { isDeadLetterName, isRetryName, isToolName } from '../model/topic-names.ts';
import { type Cluster, nameOf } from './cluster.ts';
import { type Group, readGroups } from './groups.ts';
import { boundsOf, type LogBounds, type Offsets } from './offsets.ts';
import { concurrentReads, firstMessageOf } from './records.ts';

export type TopicRole = 'events' | 'retry' | 'dead-letters';

export interface SurveyedTopic {
  readonly name: string;
  readonly topicId: string | undefined;
  readonly role: TopicRole;
  readonly partitions: readonly PartitionLayout[];
  /** How far its dead letters are replayed or discarded. */
  readonly resolved: Offsets;
}

/** The topics and groups of a cluster. Commits are read first, so whatever a group has passed or moved is within the bounds. */
export interface Survey extends LogBounds {
  readonly topics: ReadonlyMap<string, SurveyedTopic>;
  /** Without the groups of replays, and with only the topics that exist. */
  readonly groups: readonly Group[];
}

export interface SurveyOptions {
  /** Dead-letter topics that are not recognised by themselves. */
  readonly deadLetterTopics?: readonly string[] | undefined;
  /** Topics that must exist. */
  readonly topics?: readonly string[] | undefined;
}

export const replayGroupOf = (topic: string): string => `${topic}.return`;

/** `onUnknown` gets each part that could not be read. */
export async function survey(
  cluster: Cluster,
  { deadLetterTopics = [], topics: wanted = [] }: SurveyOptions,
  session: Session,
  onUnknown: (subject: string, unknown: Unknown) => void,
): Promise<Survey> {
  session.onProgress('Reading groups');
  const all = new Map((await readGroups(cluster, onUnknown)).map((group) => [group.id, group]));
  session.onProgress('Reading topics');
  const named = new Set([...wanted, ...deadLetterTopics, ...[...all.values()].flatMap(({ topics }) => topics)]);
  const layouts = (await cluster.topics(null)).filter(({ name }) => !isToolName(name) || named.has(name));
  const names = new Set(layouts.map(({ name }) => name));
  for (const name of [...wanted, ...deadLetterTopics].filter((each) => !names.has(each)))
    onUnknown(`topic ${name}`, new Unknown('it does not exist, or this user may not describe it'));
  for (const { name, partitions } of layouts) if (partitions instanceof Unknown) onUnknown(`topic ${name}`, partitions);
  const bounds = await boundsOf(cluster, layouts.flatMap(partitionsOf));

  const replays = new Set([...names].map(replayGroupOf));
  const groups = [...all.values()]
    .filter(({ id }) => !replays.has(id))
    .map((group) => {
      // A stopped group has no subscription, and no commit in a retry topic whose first message is still waiting.
      const own = [...names].filter((name) => name.startsWith(`${group.id}.retry-`));
      return { ...group, topics: [...new Set([...group.topics.filter((name) => names.has(name)), ...own])] };
    });
  const consumed = new Set(groups.flatMap(({ topics }) => topics));
  const roleOf = async (layout: TopicLayout): Promise<TopicRole> => {
    const { name } = layout;
    if (deadLetterTopics.includes(name) || all.get(replayGroupOf(name))?.commits.size) return 'dead-letters';
    if (/\.retry-\d+$/.test(name)) return 'retry';
    if (isDeadLetterName(name)) return 'dead-letters';
    if (isRetryName(name)) return 'retry';
    return !consumed.has(name) && (await startsWithDeadLetter(cluster, layout, bounds)) ? 'dead-letters' : 'events';
  };
  const topics = await mapConcurrently(layouts, concurrentReads, async (layout): Promise<SurveyedTopic> => {
    const { name, topicId } = layout;
    const partitions = partitionsOf(layout);
    const resolved = all.get(replayGroupOf(name))?.commits ?? new Map();
    return { name, topicId, role: await roleOf(layout), partitions, resolved };
  });
  return { ...bounds, groups, topics: new Map(topics.map((topic) => [topic.name, topic])) };
}

interface FirstRecord {
  readonly at: string;
  readonly isDeadLetter: boolean;
}

/** By topic, so that a repeated report does not fetch the same record of each topic again. */
const lastFirstRecords = new WeakMap<Cluster, Map<string, FirstRecord>>();

/** False also for a topic that this user may not read. */
async function startsWithDeadLetter(
  cluster: Cluster,
  topic: TopicLayout,
  { starts, ends }: LogBounds,
): Promise<boolean> {
  const range = partitionsOf(topic)
    .map((each) => ({ ...each, from: Number(starts.get(nameOf(each))), to: Number(ends.get(nameOf(each))) }))
    .find(({ from, to }) => from < to);
  if (range === undefined) return false;
  const known = lastFirstRecords.get(cluster) ?? new Map<string, FirstRecord>();
  lastFirstRecords.set(cluster, known);
  const at = `${topic.topicId}:${range.partition}:${range.from}`;
  const last = known.get(topic.name);
  if (last?.at === at) return last.isDeadLetter;
  const first = await firstMessageOf(cluster, range).catch(() => null);
  if (first === null) return false;
  const isDeadLetter = moveOf(first, 'dead-letter') !== null;
  known.set(topic.name, { at, isDeadLetter });
  return isDeadLetter;
}
