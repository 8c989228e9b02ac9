/**
 * Decides which kept events Kafka lacks, and what speaks against resending each. Kafka does not say why a record is absent: a loss looks
 * like a purge, a recreated topic or the wrong cluster. So every explanation that the evidence leaves open becomes a doubt.
 */

import { fingerprintOf } from '../model/fingerprint.ts';
import { indexInSorted, NumberList } from '../model/number-list.ts';
import { clockMarginMs, type KeptId, KeptIds, type OutboxEvent, type TopicEvidence } from './evidence.ts';

/** The reasons for which a missing event is resent only with `--accept`. */
export const doubts = {
  overtaken: 'Kafka has a later event of the same record key, so these would arrive out of order.',
  expired: 'Retention or a purge may have removed these.',
  deleted: 'Their topic is missing or has nothing older, so it may have been deleted on purpose.',
  compacted: 'Their topic is or may be compacted, and another producer may have written a newer value.',
  'no-key': 'These have no idempotency key, so a consumer that has read them would handle them again.',
  renamed: 'A topic named ALIAS.TOPIC may be a mirror that has them. If so, add --mirror ALIAS.',
  renumbered: 'The outbox’s ID sequence was reset, so the order of events is unknown.',
  'none-found': 'Kafka has none of the events. Check that this is the right cluster.',
} as const;
export type Doubt = keyof typeof doubts;
export const doubtNames = Object.keys(doubts) as readonly Doubt[];

export interface Missing extends KeptId {
  readonly doubts: readonly Doubt[];
}

/** The bits that describe an absent event. */
const traits = { mayBeExpired: 1, lacksKey: 2, isOvertaken: 4, isFollowed: 8 };
const none = -1;

export class Comparison {
  checked = 0;
  waiting = 0;
  readonly #topics: ReadonlyMap<string, TopicEvidence>;
  readonly #lastAssignedId: number;
  // These three lists have one entry for each absent event, so that millions fit in memory.
  readonly #absent = new KeptIds();
  readonly #topicOf: TopicEvidence[] = [];
  readonly #traitsOf = new NumberList();
  // These two have one entry for each event with a record key, from the first absent event on.
  readonly #recordKeys = new NumberList();
  /** The event's index among the absent ones, or `none` if Kafka has it. */
  readonly #absentAt = new NumberList();
  /** When each topic's first present event was sent. */
  readonly #firstPresentUs = new Map<TopicEvidence, number>();
  #previousId: number | null = null;
  #isRenumbered = false;

  constructor(topics: readonly TopicEvidence[], lastAssignedId: number) {
    this.#topics = new Map(topics.map((topic) => [topic.name, topic]));
    this.#lastAssignedId = lastAssignedId;
  }

  get absent(): number {
    return this.#absent.length;
  }

  /** Takes the events in the order of their IDs. */
  add(event: OutboxEvent): void {
    const { id, sentAtUs } = event;
    this.#isRenumbered ||= id === this.#previousId || id > this.#lastAssignedId;
    this.#previousId = id;
    if (sentAtUs === null) this.waiting++;
    const topic = this.#topics.get(event.topic);
    if (topic === undefined) return;
    if (sentAtUs === null) {
      // A relay may have sent the event, and not yet deleted its row.
      if (topic.records.has(event)) this.#overtake(event, topic);
    } else if (sentAtUs > topic.lastSentAtUs || event.earliestMs < topic.earliestMs) {
      // The event was kept after the command had started, so its record may lie outside what was read.
      this.#overtake(event, topic);
    } else this.#check(event, sentAtUs, topic);
  }

  /** Yields the absent events, except those that a later one has replaced in a compacted topic. */
  *missing(): Generator<Missing> {
    this.#markSuccessors();
    const isNoneFound = this.#firstPresentUs.size === 0;
    for (const [at, topic] of this.#topicOf.entries()) {
      const has = (trait: number): boolean => (this.#traitsOf.at(at) & trait) !== 0;
      // An absent event replaces the previous one too, since it may be a tombstone that Kafka has removed after its work.
      if (topic.isCompacted && has(traits.isOvertaken | traits.isFollowed) && !this.#isRenumbered) continue;
      const sentAtUs = this.#absent.timesUs.at(at);
      const precedesTopic = !topic.hasOlderRecords && sentAtUs < (this.#firstPresentUs.get(topic) ?? Infinity);
      const applies: Record<Doubt, boolean> = {
        overtaken: has(traits.isOvertaken),
        expired: has(traits.mayBeExpired),
        // Where another doubt explains why the topic has nothing older, one flag is enough.
        deleted: topic.exists ? precedesTopic && !isNoneFound && !has(traits.mayBeExpired) : !topic.mayBeRenamed,
        compacted: topic.isCompacted !== false,
        'no-key': has(traits.lacksKey),
        renamed: topic.mayBeRenamed,
        renumbered: this.#isRenumbered,
        'none-found': isNoneFound,
      };
      yield { id: this.#absent.ids.at(at), sentAtUs, doubts: doubtNames.filter((name) => applies[name]) };
    }
  }

  #check(event: OutboxEvent, sentAtUs: number, topic: TopicEvidence): void {
    this.checked++;
    if (topic.records.has(event)) {
      this.#firstPresentUs.set(topic, Math.min(sentAtUs, this.#firstPresentUs.get(topic) ?? Infinity));
      this.#overtake(event, topic);
      return;
    }
    this.#noteRecordKey(event, topic, this.#absent.length);
    const expiry = mayBeExpired(event, topic) ? traits.mayBeExpired : 0;
    this.#absent.push({ id: event.id, sentAtUs });
    this.#topicOf.push(topic);
    this.#traitsOf.push(expiry | (event.idempotencyKey === null ? traits.lacksKey : 0));
  }

  #overtake(event: OutboxEvent, topic: TopicEvidence): void {
    if (this.#absent.length > 0) this.#noteRecordKey(event, topic, none);
  }

  #noteRecordKey(event: OutboxEvent, topic: TopicEvidence, absentAt: number): void {
    const key = recordKeyOf(event, topic);
    if (key === null) return;
    this.#recordKeys.push(key);
    this.#absentAt.push(absentAt);
  }

  /** Tells each absent event what came later for its record key. A `Map` of a million record keys would exceed the memory of all the lists. */
  #markSuccessors(): void {
    const sorted = this.#recordKeys.view.slice().sort();
    const later = new Uint8Array(sorted.length);
    for (let event = sorted.length - 1; event >= 0; event--) {
      const key = indexInSorted(sorted, this.#recordKeys.at(event))!;
      const at = this.#absentAt.at(event);
      if (at !== none) this.#traitsOf.set(at, this.#traitsOf.at(at) | later[key]!);
      later[key]! |= at === none ? traits.isOvertaken : traits.isFollowed;
    }
  }
}

/** Compaction replaces a record only within its partition. */
function recordKeyOf({ key, partition }: OutboxEvent, { name, isCompacted }: TopicEvidence): number | null {
  return key && fingerprintOf(`${name} ${isCompacted ? partition : null} ${key.toString('base64')}`);
}

/** The partitioner and the number of partitions at the time are unknown, so an event that names no partition may have been in any. */
function mayBeExpired({ partition, earliestMs }: OutboxEvent, { cuts, maxBackdatedMs }: TopicEvidence): boolean {
  return cuts.some(
    (cut) =>
      (partition ?? cut.partition) === cut.partition && earliestMs <= cut.firstMs + maxBackdatedMs + clockMarginMs,
  );
}
