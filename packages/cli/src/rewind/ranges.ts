/**
 * Decides from which offset each partition is read again.
 *
 * The period is one of handling, not of publishing: a group that was three hours behind has handled old records in the last hour. So
 * events are found by their idempotency keys, which have a time and a position.
 *
 * An event that succeeded in a retry topic has its copy's position there. A retry topic is short, so that copy would overtake the earlier
 * events of its record key. The event therefore returns at its origin. The copy is used only if retention has removed the origin, or if
 * the event is a replayed dead letter, whose origin can be older than any stored idempotency key.
 */
import { nameOf } from '../kafka/cluster.ts';
import { indexInSorted } from '../model/number-list.ts';
import type { Evidence, KeyPositions, Log, Range } from './evidence.ts';
import type { RewindRequest } from './request.ts';

export interface Place {
  readonly log: Log;
  readonly offset: number;
  /** The hash of the record key that an origin must have. With another, the topic was recreated or truncated since the retry. */
  readonly keyHash?: number;
}

interface Return {
  /** Where the group would get the event again, or `null` if that is outside its logs. */
  readonly place: Place | null;
  readonly isOfSelectedTopic: boolean;
}

/** An event that was handled since the period began. Its idempotency key is row `row` of `keys`. */
export interface HandledEvent extends Return {
  readonly keys: KeyPositions;
  readonly row: number;
  readonly isInPeriod: boolean;
}

/** Whether the database's positions are those of another topic of this name, as in another environment. */
export function isForeign({ stored, topicId }: Log): boolean {
  return stored?.isRecent === true && stored.topicId !== null && topicId !== null && stored.topicId !== topicId;
}

const has = ({ start, end }: Log, offset: number): boolean => start <= offset && offset < end;
export const selects = ({ topics }: RewindRequest, topic: string): boolean => topics?.includes(topic) ?? true;

/** Decides where the event at `offset` of `log` returns. */
export function returnOf(request: RewindRequest, { logs }: Evidence, log: Log, offset: number): Return {
  const { copies } = log;
  const own = { place: has(log, offset) ? { log, offset } : null, isOfSelectedTopic: selects(request, log.topic) };
  if (copies === null) return own;
  const row = indexInSorted(copies.offsets.view, offset);
  // Only the copy names its origin, so a deleted one may be of any topic.
  if (row === null) return { place: null, isOfSelectedTopic: true };
  const originLog = logs[copies.originLogs.at(row)];
  if (originLog === undefined) return own;
  const origin = { log: originLog, offset: copies.originOffsets.at(row), keyHash: copies.keyHashes.at(row) };
  return {
    place: has(originLog, origin.offset) && !isForeign(originLog) ? origin : own.place,
    isOfSelectedTopic: own.isOfSelectedTopic || selects(request, originLog.topic),
  };
}

export function* handledEvents(request: RewindRequest, evidence: Evidence): Generator<HandledEvent> {
  const logs = new Map(evidence.logs.filter((log) => !isForeign(log)).map((log) => [nameOf(log), log]));
  for (const keys of evidence.recentKeys) {
    const log = logs.get(nameOf(keys));
    // A retry topic that the group does not read, as after a rename, may have held the events of any topic.
    const nowhere = { place: null, isOfSelectedTopic: selects(request, keys.topic) || keys.topic.includes('.retry-') };
    for (let row = 0; row < keys.offsets.length; row++) {
      const { place, isOfSelectedTopic } = log ? returnOf(request, evidence, log, keys.offsets.at(row)) : nowhere;
      const isInPeriod = request.untilMs === null || keys.handledMs.at(row) < request.untilMs;
      yield { place, isOfSelectedTopic, keys, row, isInPeriod };
    }
  }
}

/** Skipped and lost events have no idempotency key, so only their timestamps can find them. */
function* placesByTimestamp(request: RewindRequest, evidence: Evidence): Generator<Place> {
  for (const log of evidence.logs) {
    // The log's end is a move back if Kafka has lost records that the group had read.
    if (selects(request, log.topic)) yield { log, offset: log.copies === null ? log.periodStart : log.end };
    for (const offset of log.copies?.offsets.view ?? []) {
      if (offset < log.periodStart || offset >= log.readTo) continue;
      const { place, isOfSelectedTopic } = returnOf(request, evidence, log, offset);
      if (place !== null && isOfSelectedTopic) yield place;
    }
  }
}

export function rangesOf(request: RewindRequest, evidence: Evidence): Range[] {
  // After a crash or an interrupted rewind, the group has handled more than it has committed.
  const handledTo = new Map(
    evidence.logs.map((log) => [log, Math.max(log.readTo, isForeign(log) ? 0 : (log.stored?.next ?? 0))]),
  );
  const targets = new Map<Log, number>();
  const include = ({ log, offset }: Place): void => {
    if (offset < (targets.get(log) ?? handledTo.get(log)!)) targets.set(log, offset);
  };
  const firstLater = new Map<Log, number>();
  for (const { place, isOfSelectedTopic, isInPeriod } of handledEvents(request, evidence)) {
    if (place === null) continue;
    handledTo.set(place.log, Math.max(handledTo.get(place.log)!, place.offset + 1));
    if (isOfSelectedTopic && isInPeriod) include(place);
    else firstLater.set(place.log, Math.min(place.offset, firstLater.get(place.log) ?? place.offset));
  }
  // The oldest events' idempotency keys may have expired, so the stored ones do not lead back to the earliest record.
  if (!request.isAgain || request.isFromEarliest)
    for (const place of placesByTimestamp(request, evidence)) include(place);
  const rewound = Map.groupBy(targets.keys(), ({ topic }) => topic);
  return evidence.logs.flatMap((log) => {
    const [target, later] = [targets.get(log), firstLater.get(log)];
    const to = Math.min(handledTo.get(log)!, log.end);
    const from = target === undefined ? to : Math.min(target, log.readTo);
    const ranges: Range[] = target === undefined ? [] : [{ log, isRewound: true, target, from, to }];
    // An event that was handled after the period may have a record key whose older events run again in another partition.
    if (request.isAgain && later !== undefined && later < from && rewound.get(log.topic)?.some((each) => each !== log))
      ranges.push({ log, isRewound: false, target: later, from: later, to: from });
    return ranges;
  });
}
