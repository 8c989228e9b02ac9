import { hash } from 'node:crypto';
import { type LogPosition, messageOf } from '@sendonce/foundation';
import { partitionForKey } from '@sendonce/producer-core';
import { isForbidden } from '../../../cluster/forbidden.ts';
import {
  failedGroupOf,
  firstPositionOf,
  firstTimestampOf,
  type ReplayRoute,
} from '../../../failure/dead-letter-record.ts';
import { firstPositionIn } from '../../../failure/earlier-positions.ts';
import type { ConsumerMessage } from '../../../model/message.ts';
import { nameOf, type TopicPartition } from '../../../model/topic-partition.ts';
import type { OffsetRange } from '../fetch-page.ts';
import { type KafkaAccess, TopicReader } from '../topic-reader.ts';
import type { DeadLetterTopic } from './dead-letter-topic.ts';
import type { Resolutions } from './resolutions.ts';

// A replay is appended to its partition. So every later event of its key is handled before it, whether or not the group has reached that
// event yet, unless that event is a dead letter too. Events are compared by their "first offset", at which they were first published. A
// replay keeps that offset in its headers, so the replay of an earlier event is not mistaken for a later event.

/** What replaying the dead letters from one original topic would do to their keys. Each list has the origins of dead letters. */
export interface KeyEffects {
  /** The dead letters that would be handled after a later event of the same key. */
  readonly late: string[];
  /**
   * The dead letters whose replay would change their key's current value, if the topic is compacted: the key's last record would
   * then hold another event than it does now, or the key has been deleted.
   */
  readonly replacing: string[];
  /** The dead letters for which that is unknown, because their key's last record was not read or has expired. */
  readonly possiblyReplacing: string[];
  /** The dead letters for which the later records could not all be read. */
  readonly unchecked: string[];
  /** Why the later records of the `unchecked` dead letters could not be read, or `null` if there are none. */
  reason: string | null;
}

interface Replay {
  /** The offset at which the event was first published, or -1 while that is unknown. */
  offset: number;
  /** When the event was first published, or `null` if its dead letter does not say. */
  readonly timestamp: number | null;
  readonly failedIn: string | null;
  readonly name: string;
}

interface KeyHistory {
  /** The key's replays, in the order in which they would be sent. */
  readonly replays: Replay[];
  /**
   * For each group in which one of these dead letters failed: the latest event of this key that the group handles before the replay, given
   * as the offset at which that event was first published. Until a later event is found, it is the group's earliest event in `replays`.
   */
  readonly latestHandled: Map<string | null, number>;
  /** The offset at which the event in the key's last record was first published, or `null` if no record of the key was found. */
  lastInLog: number | null;
}

interface PartitionHistory extends TopicPartition {
  readonly keys: Map<string, KeyHistory>;
  /** The replays whose offsets belong to another topic of this name, by `contentOf`. A mirror has their events at other offsets. */
  readonly unplaced: Map<string, Replay[]>;
  from: number;
}

/** The most offsets that one review reads in total, so that it ends in reasonable time however long the topics are. */
const maxOffsetsRead = 2_000_000;
/** A read of more offsets than this in one partition is announced, since it delays the replay noticeably. */
const offsetsReadQuietly = 10_000;
/** How many times a persistent error is retried, which outlasts a leader election. A slow response is no error, and does not count. */
const maxRetries = 40;

export interface CheckOptions extends KafkaAccess {
  /** Receives a line that says why the check takes a while. */
  readonly onLongCheck?: ((line: string) => void) | undefined;
}

/**
 * Returns the offset at which an event was first published. If its topic has been recreated since, returns -1, because the event then
 * precedes every event in the new topic.
 */
const offsetIn = (topicId: string | undefined, first: LogPosition): number =>
  first.topicId !== undefined && topicId !== undefined && first.topicId !== topicId ? -1 : Number(first.offset);

const eventName = (group: string | null, { topic, partition, offset }: LogPosition): string =>
  `${topic}:${partition}:${offset}:${group}`;

const contentOf = ({ key, value }: ConsumerMessage, timestamp: number | null): string =>
  `${timestamp} ${hash('sha256', value ?? '', 'base64')} ${key?.toString('latin1')}`;

const partitionOf = (key: string, count: number): number => partitionForKey(Buffer.from(key, 'latin1'), count);

/**
 * Whether added partitions may have moved a key: the default partitioner chose `partition` when the topic had fewer, and no longer does.
 *
 * @limit Dead letters: If you have added partitions since an event failed, a replay looks for later events of its record key only in its
 * own partition and in the one that the default partitioner now chooses. Kafka keeps no history of partition counts. With another
 * partitioner, or if you have added partitions twice, check for later events yourself.
 */
function mayHaveMoved(key: string, partition: number, count: number): boolean {
  if (partitionOf(key, count) === partition) return false;
  for (let fewer = partition + 1; fewer < count; fewer++) if (partitionOf(key, fewer) === partition) return true;
  return false;
}

const sinceMsOf = ({ replays }: KeyHistory): number =>
  replays.reduce((least, { timestamp }) => Math.min(least, Math.max(0, timestamp ?? 0)), Infinity);

/** Looks for the later events of the keys that a run would replay. */
export class LaterEvents {
  readonly #access: CheckOptions;
  readonly #topic: DeadLetterTopic;
  readonly #resolutions: Resolutions;
  /** The keys to replay in each original partition, by the partition's name. */
  readonly #partitions = new Map<string, PartitionHistory>();
  #offsetsLeft = maxOffsetsRead;
  #unhandled: Set<string> | undefined;

  constructor(access: CheckOptions, topic: DeadLetterTopic, resolutions: Resolutions) {
    this.#access = access;
    this.#topic = topic;
    this.#resolutions = resolutions;
  }

  /** Adds a dead letter; call it in the order of the replay. A dead letter without a key has no order to keep, and is ignored. */
  add(letter: ConsumerMessage, { origin, originTopicId }: ReplayRoute, name: string): void {
    if (letter.key === null) return;
    const first = firstPositionOf(letter);
    const offset = first === null ? -1 : offsetIn(originTopicId, first);
    const partition = this.#partitions.get(nameOf(origin)) ?? {
      ...origin,
      keys: new Map(),
      unplaced: new Map(),
      from: offset,
    };
    this.#partitions.set(nameOf(origin), partition);
    partition.from = Math.min(partition.from, offset);
    const key = letter.key.toString('latin1');
    const history: KeyHistory = partition.keys.get(key) ?? { replays: [], latestHandled: new Map(), lastInLog: null };
    partition.keys.set(key, history);
    const failedIn = failedGroupOf(letter);
    const replay = { offset, timestamp: firstTimestampOf(letter), failedIn, name };
    history.replays.push(replay);
    if (offset < 0) {
      const content = contentOf(letter, replay.timestamp);
      partition.unplaced.set(content, [...(partition.unplaced.get(content) ?? []), replay]);
    }
    history.latestHandled.set(failedIn, Math.min(offset, history.latestHandled.get(failedIn) ?? offset));
  }

  /** Reads the original topics, and returns the effects of the replay for each of them, by topic name. */
  async effects(): Promise<Map<string, KeyEffects>> {
    const byTopic = new Map<string, KeyEffects>();
    for (const [topic, partitions] of Map.groupBy(this.#partitions.values(), (each) => each.topic)) {
      const effects: KeyEffects = { late: [], replacing: [], possiblyReplacing: [], unchecked: [], reason: null };
      byTopic.set(topic, effects);
      const reader = this.#readerOf(topic);
      let ranges: Promise<OffsetRange[]> | undefined;
      for (const partition of partitions) {
        ranges ??= reader.ranges();
        const coverage = await this.#read(reader, ranges, partition).catch((error: unknown): Coverage => {
          this.#access.signal?.throwIfAborted();
          return { from: 0, cutShort: isForbidden(error) ? 'This user needs READ on it.' : messageOf(error) };
        });
        for (const history of partition.keys.values()) count(effects, history, coverage);
      }
    }
    return byTopic;
  }

  /** Returns a reader that gives up on a persistent error. The replay itself does not read the topic, so it need not wait for a repair. */
  #readerOf(topic: string): TopicReader {
    let retries = 0;
    const onRetry = (error: unknown): void => {
      if (++retries > maxRetries) throw error;
      this.#access.onRetry?.(error);
    };
    return new TopicReader({ ...this.#access, onRetry }, topic);
  }

  async #read(reader: TopicReader, ranges: Promise<OffsetRange[]>, partition: PartitionHistory): Promise<Coverage> {
    const all = await ranges;
    const range = all[partition.partition];
    if (range === undefined) return { from: 0, cutShort: 'Their partition no longer exists.' };
    const topicId = reader.cluster.topicIdOf(reader.topic);
    let isWhole = await this.#scan(reader, range, partition.from, partition.keys, async (record, history) => {
      const first = firstPositionIn(record, topicId);
      history.lastInLog = offsetIn(topicId, first);
      if (partition.unplaced.size > 0) await this.#place(partition, record, first);
      await this.#noteLater(history, first, history.lastInLog);
    });
    const moved = [...partition.keys].filter(([key]) => mayHaveMoved(key, partition.partition, all.length));
    for (const [index, entries] of Map.groupBy(moved, ([key]) => partitionOf(key, all.length))) {
      const sinceMs = entries.reduce((least, [, history]) => Math.min(least, sinceMsOf(history)), Infinity);
      const from = await reader.offsetAt(all[index]!, sinceMs);
      isWhole &&= await this.#scan(reader, all[index]!, from, new Map(entries), async (record, history) => {
        // Offsets of two partitions cannot be compared, but the key came here only after it had left the other one.
        if (record.timestamp >= sinceMsOf(history))
          await this.#noteLater(history, firstPositionIn(record, topicId), Infinity);
      });
    }
    return { from: range.from, cutShort: isWhole ? null : `The check reads at most ${maxOffsetsRead} records.` };
  }

  /** If `record` is the event of unplaced replays, gives them its offset, and notes that their groups have not handled it. */
  async #place({ unplaced }: PartitionHistory, record: ConsumerMessage, first: LogPosition): Promise<void> {
    for (const replay of unplaced.get(contentOf(record, record.timestamp)) ?? []) {
      if (replay.offset < 0) replay.offset = Number(first.offset);
      this.#unhandled ??= await this.#readUnhandled();
      this.#unhandled.add(eventName(replay.failedIn, first));
    }
  }

  /** Visits the records of `keys` from offset `wanted` on. Returns whether that has reached the end of the range. */
  async #scan(
    reader: TopicReader,
    range: OffsetRange,
    wanted: number,
    keys: ReadonlyMap<string, KeyHistory>,
    visit: (record: ConsumerMessage, history: KeyHistory) => Promise<void>,
  ): Promise<boolean> {
    const from = Math.min(Math.max(range.from, wanted), range.to);
    const to = Math.min(range.to, from + this.#offsetsLeft);
    this.#offsetsLeft -= to - from;
    if (to - from > offsetsReadQuietly)
      this.#access.onLongCheck?.(
        `Reading ${to - from} records of ${nameOf(range)}, to look for later events of the same keys.`,
      );
    const historyOf = (key: Buffer | null): KeyHistory | undefined =>
      key === null ? undefined : keys.get(key.toString('latin1'));
    const keep = ({ key }: Pick<ConsumerMessage, 'key'>): boolean => historyOf(key) !== undefined;
    for await (const page of reader.pages([{ ...range, from, to }], { keep }))
      for (const record of page) await visit(record, historyOf(record.key)!);
    return to === range.to;
  }

  /** Notes the event that was first published at `first`, for each group that handles it. `offset` is its place in the key's order. */
  async #noteLater({ latestHandled }: KeyHistory, first: LogPosition, offset: number): Promise<void> {
    for (const [group, latest] of latestHandled) {
      if (offset <= latest) continue;
      this.#unhandled ??= await this.#readUnhandled();
      if (!this.#unhandled.has(eventName(group, first))) latestHandled.set(group, offset);
    }
  }

  /** Returns the `eventName` of each event that its group has not handled, because its dead letter is open or was discarded. */
  async #readUnhandled(): Promise<Set<string>> {
    const { letters } = this.#topic;
    const events = new Set<string>();
    for await (const page of letters.pages(await letters.ranges()))
      for (const letter of page) {
        const first = firstPositionOf(letter);
        if (first !== null && (this.#resolutions.of(letter)?.action ?? 'discarded') === 'discarded')
          events.add(eventName(failedGroupOf(letter), first));
      }
    return events;
  }
}

/** How much of a partition was read. */
interface Coverage {
  /** The offset at which the log starts. Kafka has deleted the records before it. */
  readonly from: number;
  /** Why the partition was not read to its end, or `null` if it was. */
  readonly cutShort: string | null;
}

function count(
  effects: KeyEffects,
  { replays, latestHandled, lastInLog }: KeyHistory,
  { from, cutShort }: Coverage,
): void {
  const latestBefore = new Map(latestHandled);
  for (const { offset, failedIn, name } of replays) {
    // An earlier replay of the same key can make this replay late too, since the dead-letter topic is not always in the events' order: an
    // event that failed twice can follow a later event there.
    const latest = Math.max(offset, latestBefore.get(failedIn)!);
    latestBefore.set(failedIn, latest);
    if (latest > offset) effects.late.push(name);
    else if (cutShort !== null || offset + 1 < from) {
      effects.unchecked.push(name);
      effects.reason ??= cutShort ?? 'Kafka has deleted records that followed them.';
    }
  }
  const { offset: last } = replays.at(-1)!;
  // A key without a record was deleted by a tombstone, unless the log's start has passed its event.
  const isUnknown = cutShort !== null || (lastInLog === null && last < from);
  if (!isUnknown && lastInLog === last) return;
  for (const { name } of replays) effects[isUnknown ? 'possiblyReplacing' : 'replacing'].push(name);
}
