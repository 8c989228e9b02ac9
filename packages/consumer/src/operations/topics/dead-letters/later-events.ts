import { groupBy, messageOf } from '@sendonce/foundation';
import { isForbidden } from '../../../cluster/forbidden.ts';
import { failedGroupOf, firstPositionOf, type ReplayRoute } from '../../../failure/dead-letter-record.ts';
import { firstPositionIn } from '../../../failure/earlier-positions.ts';
import type { LogPosition } from '../../../model/deduplicator.ts';
import type { ConsumerMessage } from '../../../model/message.ts';
import { nameOf, type TopicPartition } from '../../../model/topic-partition.ts';
import type { OffsetRange } from '../fetch-page.ts';
import { type KafkaAccess, TopicReader } from '../topic-reader.ts';
import type { DeadLetterTopic } from './dead-letter-topic.ts';
import type { Resolutions } from './resolutions.ts';

// A replay is appended to its partition. So every later event of its key is handled before it, whether or not the group has reached that
// event yet, unless that event is a dead letter too. Events are compared by their "first offset", at which they were first published. A
// replay keeps that offset in its headers, so the replay of an earlier event is not mistaken for a later event.

/** What replaying the dead letters from one original topic would do to their keys. */
export interface KeyEffects {
  /** The number of dead letters that would be handled after a later event of the same key. */
  late: number;
  /**
   * The number of dead letters whose replay would change their key's current value, if the topic is compacted: the key's last record would
   * then hold another event than it does now, or the key has been deleted.
   */
  replacing: number;
  /** The number of dead letters for which that is unknown, because their key's last record was not read or has expired. */
  possiblyReplacing: number;
  /** The number of dead letters for which the later records could not all be read. */
  unchecked: number;
  /** Why the later records of the `unchecked` dead letters could not be read, or `null` if `unchecked` is 0. */
  reason: string | null;
}

interface Replay {
  /** The offset at which the event was first published. */
  readonly offset: number;
  readonly failedIn: string | null;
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
  from: number;
}

/**
 * The most offsets that one review reads in total, so that it ends in reasonable time however long the topics are.
 *
 * @limit Dead letters: Before a replay, the check for later events with the same record key can miss some. `replay` says so if it lacks a
 * permission, or has stopped after 2,000,000 records. But it looks only in the event's own partition. If you have added partitions since
 * the event failed, check for later events yourself.
 */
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

/** Looks for the later events of the keys that a run would replay. */
export class LaterEvents {
  readonly #access: CheckOptions;
  readonly #topic: DeadLetterTopic;
  readonly #resolutions: Resolutions;
  /** The keys to replay in each original partition, by the partition's name. */
  readonly #partitions = new Map<string, PartitionHistory>();
  #offsetsLeft = maxOffsetsRead;
  #unhandled: ReadonlySet<string> | undefined;

  constructor(access: CheckOptions, topic: DeadLetterTopic, resolutions: Resolutions) {
    this.#access = access;
    this.#topic = topic;
    this.#resolutions = resolutions;
  }

  /** Adds a dead letter; call it in the order of the replay. A dead letter without a key has no order to keep, and is ignored. */
  add(letter: ConsumerMessage, { origin, originTopicId }: ReplayRoute): void {
    if (letter.key === null) return;
    const first = firstPositionOf(letter);
    const offset = first === null ? -1 : offsetIn(originTopicId, first);
    const partition = this.#partitions.get(nameOf(origin)) ?? { ...origin, keys: new Map(), from: offset };
    this.#partitions.set(nameOf(origin), partition);
    partition.from = Math.min(partition.from, offset);
    const key = letter.key.toString('latin1');
    const history: KeyHistory = partition.keys.get(key) ?? { replays: [], latestHandled: new Map(), lastInLog: null };
    partition.keys.set(key, history);
    const failedIn = failedGroupOf(letter);
    history.replays.push({ offset, failedIn });
    history.latestHandled.set(failedIn, Math.min(offset, history.latestHandled.get(failedIn) ?? offset));
  }

  /** Reads the original topics, and returns the effects of the replay for each of them, by topic name. */
  async effects(): Promise<Map<string, KeyEffects>> {
    const byTopic = new Map<string, KeyEffects>();
    for (const [topic, partitions] of groupBy(this.#partitions.values(), (each) => each.topic)) {
      const effects: KeyEffects = { late: 0, replacing: 0, possiblyReplacing: 0, unchecked: 0, reason: null };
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
    const range = (await ranges)[partition.partition];
    if (range === undefined) return { from: 0, cutShort: 'Their partition no longer exists.' };
    const topicId = reader.cluster.topicIdOf(reader.topic);
    const from = Math.min(Math.max(range.from, partition.from), range.to);
    const to = Math.min(range.to, from + this.#offsetsLeft);
    this.#offsetsLeft -= to - from;
    if (to - from > offsetsReadQuietly)
      this.#access.onLongCheck?.(
        `Reading ${to - from} records of ${nameOf(range)}, to look for later events of the same keys.`,
      );
    const historyOf = (key: Buffer | null): KeyHistory | undefined =>
      key === null ? undefined : partition.keys.get(key.toString('latin1'));
    const keep = ({ key }: Pick<ConsumerMessage, 'key'>): boolean => historyOf(key) !== undefined;
    for await (const page of reader.pages([{ ...range, from, to }], { keep }))
      for (const record of page) {
        const history = historyOf(record.key)!;
        const first = firstPositionIn(record, topicId);
        const offset = offsetIn(topicId, first);
        history.lastInLog = offset;
        for (const [group, latest] of history.latestHandled) {
          if (offset <= latest) continue;
          this.#unhandled ??= await this.#readUnhandled();
          if (!this.#unhandled.has(eventName(group, first))) history.latestHandled.set(group, offset);
        }
      }
    return { from: range.from, cutShort: to < range.to ? `The check reads at most ${maxOffsetsRead} records.` : null };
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
  for (const { offset, failedIn } of replays) {
    // An earlier replay of the same key can make this replay late too, since the dead-letter topic is not always in the events' order: an
    // event that failed twice can follow a later event there.
    const latest = Math.max(offset, latestBefore.get(failedIn)!);
    latestBefore.set(failedIn, latest);
    if (latest > offset) effects.late++;
    else if (cutShort !== null || offset + 1 < from) {
      effects.unchecked++;
      effects.reason ??= cutShort ?? 'Kafka has deleted records that followed them.';
    }
  }
  const { offset: last } = replays.at(-1)!;
  // A key without a record was deleted by a tombstone, unless the log's start has passed its event.
  if (cutShort !== null || (lastInLog === null && last < from)) effects.possiblyReplacing += replays.length;
  else if (lastInLog !== last) effects.replacing += replays.length;
}
