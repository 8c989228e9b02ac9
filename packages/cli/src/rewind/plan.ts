/** Decides what a rewind changes, and what it risks, from what was read. An idempotency key is deleted only if its record was seen in Kafka. */
import { defaultRetentionMs } from '@sendonce/consumer-dedup/internal';
import { indexInSorted, NumberList } from '../model/number-list.ts';
import { unitsMs } from '../model/text.ts';
import type { Evidence, KeyPositions, Log, Partition, ReadRange } from './evidence.ts';
import { Forecast, marks, type RecordCounts } from './forecast.ts';
import { countMovedKeys } from './moved-keys.ts';
import { handledEvents, isForeign, type Place, returnOf, selects } from './ranges.ts';
import type { RewindRequest } from './request.ts';

/** The group gets every record of a partition from `from` on. */
export interface Start extends Partition {
  readonly from: number;
}

export interface Step extends Start, RecordCounts {
  readonly committed: number;
}

export interface Deletion extends Partition {
  readonly offsets: NumberList;
}

export interface LiftedSkips {
  readonly log: Log;
  readonly offsets: readonly number[];
}

interface Selection {
  /** The offsets of the period's events that `--again` repeats, by partition. The rewind deletes their idempotency keys. */
  readonly deletions: readonly Deletion[];
  /** The handled events of the period that Kafka cannot deliver again. */
  readonly gone: number;
  readonly goneTopics: readonly string[];
  /** The events that were handled after the period. */
  readonly later: number;
  /** The first time after every stored idempotency key, by the database's clock. */
  readonly endMs: number;
  readonly hasSharedOffsets: boolean;
  /** Whether an event that returns was handled so long ago that a provider may have forgotten its calls. */
  readonly hasOldEvents: boolean;
}

export interface Plan extends Selection, RecordCounts {
  readonly steps: readonly Step[];
  /** The events that an operator has given up, and that get another try even under `holdKeys`. */
  readonly liftedSkips: readonly LiftedSkips[];
  /** The record keys whose events run again in no certain order, because they are in several partitions. */
  readonly moved: number;
  /** The stored offsets to lower. Another library's consumer may resume at these, whatever Kafka has. */
  readonly storedStarts: readonly Start[];
  /** Whether the database shows any use of the namespace. */
  readonly hasKeys: boolean;
  readonly retentionMs: number;
  /** Whether the database lacks transactions that the group's commits record. */
  readonly isBehind: boolean;
  readonly otherGroups: readonly string[];
  /** Whether the group has commits for several topics, apart from retry topics. It may then have stopped reading one. */
  readonly hasSeveralTopics: boolean;
  /** With `--since earliest`, the topics whose oldest records Kafka has deleted. Once their idempotency keys expire, `gone` misses those. */
  readonly trimmedTopics: readonly string[];
}

type Forecasts = ReadonlyMap<Log, Forecast>;

/** Stripe, for one, promises to remember an idempotency key for only this long. */
const providerMemoryMs = unitsMs.d;

export function planOf(request: RewindRequest, evidence: Evidence, read: readonly ReadRange[]): Plan {
  const { logs, recentKeys, storedOffsets, announcedGroups, nowMs } = evidence;
  const ranges = read.filter(({ isRewound }) => isRewound);
  const forecasts = forecastsOf(ranges);
  const compared = forecastsOf(read.filter(({ isRewound }) => !isRewound));
  const selection = selectEvents(request, evidence, forecasts, compared);
  markCopies(request, evidence, forecasts);
  const lifted = Array.from(forecasts, ([log, forecast]) => ({ log, offsets: forecast.liftSkips(request.isAgain) }));

  const hasKeys = recentKeys.length + storedOffsets.length > 0 || ranges.some(({ olderKeys }) => olderKeys.length > 0);
  const retentionMs = (hasKeys ? evidence.retentionMs : null) ?? defaultRetentionMs;
  const steps = Array.from(forecasts, ([{ topic, partition, committed }, forecast]): Step => {
    return { topic, partition, committed, from: forecast.range.from, ...forecast.counts(nowMs - retentionMs) };
  });
  const total = (name: keyof RecordCounts): number => steps.reduce((sum, step) => sum + step[name], 0);
  const readers = storedOffsets.flatMap(({ isRecent, groupId }) => (isRecent && groupId !== null ? groupId : []));
  // A retry topic is recognised by its records, so any empty topic may be one.
  const sources = logs.filter(({ copies, start, end }) => copies === null && start < end);
  const trimmed = logs.filter(({ topic, copies, start }) => copies === null && start > 0 && selects(request, topic));
  return {
    ...selection,
    steps,
    liftedSkips: lifted.filter(({ offsets }) => offsets.length > 0),
    moved: request.isAgain ? countMovedKeys([...forecasts.values(), ...compared.values()]) : 0,
    storedStarts: ranges
      .filter(({ log, target }) => log.stored?.groupId === null && log.stored.next > target && !isForeign(log))
      .map(({ log: { topic, partition }, target }) => ({ topic, partition, from: target })),
    events: total('events'),
    withoutKey: total('withoutKey'),
    givenUp: total('givenUp'),
    expired: total('expired'),
    overwritten: request.isAgain ? total('overwritten') : 0,
    overtaken: request.isAgain ? total('overtaken') : 0,
    hasKeys,
    retentionMs,
    isBehind: logs.some(({ stored, storedTo, committed }) => (stored?.next ?? 0) < Math.min(storedTo, committed)),
    otherGroups: [...new Set([...announcedGroups, ...readers])].filter((id) => id !== request.groupId),
    hasSeveralTopics: new Set(sources.map(({ topic }) => topic)).size > 1,
    trimmedTopics: request.isFromEarliest ? [...new Set(trimmed.map(({ topic }) => topic))] : [],
  };
}

function forecastsOf(ranges: readonly ReadRange[]): Forecasts {
  return new Map(ranges.map((range) => [range.log, new Forecast(range)]));
}

/** Returns whether the group reads that record again. */
function markIn(forecasts: Forecasts, place: Place | null, mark: number): boolean {
  return place !== null && (forecasts.get(place.log)?.mark(place, mark) ?? false);
}

function selectEvents(
  request: RewindRequest,
  evidence: Evidence,
  forecasts: Forecasts,
  compared: Forecasts,
): Selection {
  const found = { gone: 0, later: 0, endMs: request.sinceMs, hasSharedOffsets: false, hasOldEvents: false };
  const goneTopics = new Set<string>();
  const deleted = new Map<KeyPositions, NumberList>();
  for (const { keys, row, place, isOfSelectedTopic, isInPeriod } of handledEvents(request, evidence)) {
    found.endMs = Math.max(found.endMs, keys.lastMs + 1);
    if (!(isOfSelectedTopic && isInPeriod)) {
      if (!markIn(forecasts, place, marks.kept)) markIn(compared, place, marks.kept);
      if (isOfSelectedTopic) found.later++;
    } else if (!markIn(forecasts, place, marks.selected)) {
      found.gone++;
      goneTopics.add(keys.topic);
    } else if (request.isAgain) {
      found.hasSharedOffsets ||= indexInSorted(keys.sharedOffsets.view, keys.offsets.at(row)) !== null;
      found.hasOldEvents ||= keys.handledMs.at(row) < evidence.nowMs - providerMemoryMs;
      if (!deleted.has(keys)) deleted.set(keys, new NumberList());
      deleted.get(keys)!.push(keys.offsets.at(row));
    }
  }
  return {
    ...found,
    goneTopics: [...goneTopics],
    deletions: Array.from(deleted, ([{ topic, partition }, offsets]) => ({ topic, partition, offsets })),
  };
}

/** Marks the events that the group will get twice, from a retry topic and at their origin, so that each is counted at most once. */
function markCopies(request: RewindRequest, evidence: Evidence, forecasts: Forecasts): void {
  for (const log of evidence.logs) {
    const from = forecasts.get(log)?.range.from ?? log.readTo;
    for (const offset of log.copies?.offsets.view.filter((each) => each >= from) ?? []) {
      const { place } = returnOf(request, evidence, log, offset);
      const mark = offset < log.readTo ? marks.copied : marks.copied | marks.unaffected;
      if (place?.log !== log && markIn(forecasts, place, mark)) markIn(forecasts, { log, offset }, marks.unaffected);
    }
  }
}
