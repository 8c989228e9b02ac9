/**
 * A store knows only that a call's event has not been handled. Kafka shows whether it ever will be: an event is given up if its group has
 * passed it, and no retry, open dead letter or replay of it is left. Only what is left has to be read, which is usually nothing.
 */
import type { ConsumerMessage } from '@sendonce/consumer';
import { type Cluster, nameOf } from '../kafka/cluster.ts';
import { offsetsIn } from '../kafka/counts.ts';
import { hasFinished, progressOf } from '../kafka/group-progress.ts';
import type { Group } from '../kafka/groups.ts';
import { sightingOf } from '../kafka/matching.ts';
import { type LedRange, messagesAt, pagesOf } from '../kafka/records.ts';
import { resolutionsOf } from '../kafka/resolutions.ts';
import type { Survey, SurveyedTopic } from '../kafka/survey.ts';
import { mapConcurrently } from '../model/concurrency.ts';
import { factOf, type Unknown } from '../model/facts.ts';
import { type ListedCall, type Position, positionText } from '../model/sightings.ts';
import { counted } from '../model/text.ts';
import { jsonBytes } from '../records/entries.ts';
import { openRangesOf, rangesAfter } from './dead-letters.ts';
import type { Gaps } from './sources.ts';

/** `status` is repeated, so it reads no more new record keys than this, and no more offsets of a retry or dead-letter topic. */
const mostKeys = 100;
const mostOffsets = 2_000;

/** By position. A deleted record has `undefined`. */
type RecordKeys = ReadonlyMap<string, Buffer | null | undefined>;

const lastKeys = new WeakMap<Cluster, RecordKeys>();

/**
 * Adds what Kafka says about each call's event. `stillOpen` reads the call keys of unfinished events again, since a handler may have
 * committed between the readings of the store and of its group's offsets. `gaps` gets the calls whose events may be in a topic that was not read.
 */
export async function withEvents(
  calls: readonly ListedCall[],
  { cluster, survey }: { readonly cluster: Cluster; readonly survey: Survey },
  stillOpen: () => Promise<ReadonlySet<string>>,
  gaps: Gaps,
): Promise<ListedCall[]> {
  const groupOf = (call: ListedCall): Group | undefined => survey.groups.find(({ id }) => id === call.group);
  const isPassed = (call: ListedCall, keys: RecordKeys): boolean =>
    !call.isUnsettled && hasPassed(groupOf(call), call.position, keys.get(positionTextOf(call)), survey);
  // Most recent calls are in flight, and are not shown.
  const shown = calls.filter((call) => call.state !== 'recent' || isPassed(call, new Map()));
  const keys = await recordKeysAt(
    cluster,
    survey,
    shown.flatMap(({ position }) => position ?? []),
  );
  const passed = calls.filter((call) => isPassed(call, keys));
  const open = passed.length === 0 ? new Set() : await stillOpen();
  const givenUp = new Set<ListedCall>();
  for (const [group, own] of Map.groupBy(
    passed.filter(({ providerKey }) => open.has(providerKey)),
    groupOf,
  )) {
    const { left, unread } = await eventsLeft(cluster, survey, group!);
    const unseen = own.filter((call) => !left.has(positionTextOf(call)));
    if (unread === null) for (const call of unseen) givenUp.add(call);
    else if (unseen.length > 0)
      gaps.add(`whether group ${group!.id} has given up the events of ${counted(unseen.length, 'call')}`, {
        reason: `${unread.reason}. Run "sendonce calls list" for their positions, and find each event`,
      });
  }
  return calls.map((call) => {
    const key = keys.get(positionTextOf(call));
    return { ...call, ...(key && { recordKey: jsonBytes(key) }), ...(givenUp.has(call) && { isGivenUp: true }) };
  });
}

const positionTextOf = ({ position }: ListedCall): string => (position === null ? '' : positionText(position));

/** Without the record's key, nothing after the committed offset counts as passed. */
function hasPassed(
  group: Group | undefined,
  position: Position | null,
  key: Buffer | null | undefined,
  { ends }: Survey,
): boolean {
  if (group === undefined || position === null) return false;
  const progress = progressOf(group, nameOf(position), ends.get(nameOf(position)));
  const offset = BigInt(position.offset);
  if (progress === null) return false;
  // Whatever its key is, a record before all held keys has finished.
  const isBeforeHeld = progress.held?.keys.every((each) => each.offset > offset) ?? true;
  return (key !== undefined || isBeforeHeld) && hasFinished(progress, { key: key ?? null, offset });
}

/** Yields the records that still exist at these positions, which are all in one partition. */
async function* recordsAt(
  cluster: Cluster,
  survey: Survey,
  positions: readonly Position[],
): AsyncGenerator<ConsumerMessage> {
  const first = positions[0]!;
  const layout = survey.topics.get(first.topic)?.partitions[first.partition];
  const end = Number(survey.ends.get(nameOf(first)));
  const offsets = positions.map(({ offset }) => Number(offset)).filter((offset) => offset < end);
  if (layout !== undefined)
    yield* messagesAt(
      cluster,
      layout,
      offsets.sort((a, b) => a - b),
    );
}

async function recordKeysAt(cluster: Cluster, survey: Survey, positions: readonly Position[]): Promise<RecordKeys> {
  const last = lastKeys.get(cluster);
  const keys = new Map(
    positions.map(positionText).flatMap((text) => (last?.has(text) ? [[text, last.get(text)]] : [])),
  );
  const missing = positions.filter((each) => !keys.has(positionText(each))).slice(0, mostKeys);
  const read = async (own: readonly Position[]): Promise<void> => {
    const found = new Map<string, Buffer | null>();
    for await (const { offset, key } of recordsAt(cluster, survey, own))
      found.set(String(offset), key && Buffer.from(key));
    for (const each of own) keys.set(positionText(each), found.get(each.offset));
  };
  // Reading a record needs READ on the topic, and the report is true without its key.
  await mapConcurrently([...Map.groupBy(missing, nameOf).values()], (own) => read(own).catch(() => {}));
  lastKeys.set(cluster, keys);
  return keys;
}

/** Returns the first positions of the group's retries, open dead letters and replays. `unread` says why some may be missing. */
async function eventsLeft(
  cluster: Cluster,
  survey: Survey,
  group: Group,
): Promise<{ readonly left: ReadonlySet<string>; readonly unread: Unknown | null }> {
  const left = new Set<string>();
  const add = async (
    topic: SurveyedTopic,
    ranges: readonly LedRange[],
    isLeft = (_: ConsumerMessage) => true,
  ): Promise<void> => {
    if (ranges.length < topic.partitions.length) throw new Error(`a partition of ${topic.name} has no leader`);
    if (offsetsIn(ranges) > mostOffsets) throw tooMany(topic, 'offsets');
    for (const range of ranges)
      for await (const { messages } of pagesOf(cluster, range))
        for (const seen of messages.filter(isLeft).map((message) => sightingOf(message, topic)))
          if ('move' in seen && (seen.move.group ?? group.id) === group.id)
            for (const position of [seen.move.origin, seen.first ?? []].flat()) left.add(positionText(position));
  };
  const read = async (topic: SurveyedTopic): Promise<void> => {
    const { name, role, partitions } = topic;
    if (role === 'retry' && group.topics.includes(name))
      await add(topic, rangesAfter(group.commits, partitions, survey));
    if (role !== 'dead-letters') return;
    const resolutions = await resolutionsOf(cluster, name);
    resolutions.openUnknown();
    await add(topic, openRangesOf(resolutions, partitions), (letter) => resolutions.of(letter) === null);
    const replays = resolutions.destinations.flatMap(({ topic: to, partition, offset, group: addressee }) => {
      if ((addressee ?? group.id) !== group.id || !group.topics.includes(to)) return [];
      const position = partition === null || offset === null ? null : { topic: to, partition, offset: String(offset) };
      return position === null || hasPassed(group, position, undefined, survey) ? [] : [position];
    });
    if (replays.length > mostOffsets) throw tooMany(topic, 'replays');
    for (const own of Map.groupBy(replays, nameOf).values())
      for await (const message of recordsAt(cluster, survey, own)) {
        const { position, replayOf } = sightingOf(message, { role: 'events', topicId: undefined });
        if (!hasPassed(group, position, message.key, survey)) left.add(positionText(replayOf ?? position));
      }
  };
  let unread: Unknown | null = null;
  for (const topic of survey.topics.values()) unread = (await factOf(read(topic).then(() => null))) ?? unread;
  return { left, unread };
}

const tooMany = ({ name }: SurveyedTopic, what: string): Error =>
  new Error(`status has not looked in ${name}, which has over ${mostOffsets} ${what} left`);
