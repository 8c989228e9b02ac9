/** Reads a rewind's evidence from Kafka and Postgres. It changes nothing. */
import type { ConsumerMessage } from '@sendonce/consumer';
import { isSkipOf } from '@sendonce/consumer/internal';
import { addresseeOf, heldKeyFinder, returnedTimes, storedOffsetIn } from '@sendonce/consumer/operations';
import { type Cluster, nameOf } from '../kafka/cluster.ts';
import { progressOf } from '../kafka/group-progress.ts';
import type { Group } from '../kafka/groups.ts';
import { boundsOf, offsetsAt, timestamps } from '../kafka/offsets.ts';
import { pagesOf } from '../kafka/records.ts';
import { readSkips, type Skips } from '../kafka/skips.ts';
import { roleOf } from '../kafka/topic-roles.ts';
import { mapConcurrently } from '../model/concurrency.ts';
import { partitionsOf, Unknown } from '../model/facts.ts';
import { fingerprintOf } from '../model/fingerprint.ts';
import { NumberList } from '../model/number-list.ts';
import type { Session } from '../model/session.ts';
import { moveOf } from '../records/entries.ts';
import {
  type Copies,
  type Evidence,
  type KeyPositions,
  type Log,
  noRecordKey,
  type Range,
  type ReadRange,
  type Records,
  type StoredOffset,
} from './evidence.ts';
import { refusal, refuseOtherStore } from './refusals.ts';
import type { RewindRequest } from './request.ts';
import type { StoredKeys } from './stored-keys.ts';

/** The connections of a rewind, and the group as it was before anything else was read. */
export interface RewindContext {
  readonly cluster: Cluster;
  readonly keys: StoredKeys | null;
  readonly group: Group;
  readonly session: Session;
}

/** Small fetches keep few decoded records alive at once. */
const fetchBytes = 131_072;
/** A range of a compacted topic can span far more offsets than it has records. */
const maxReservedRecords = 2 ** 21;

const keyHashOf = ({ key }: ConsumerMessage): number => (key === null ? noRecordKey : fingerprintOf(key));

export async function readEvidence(context: RewindContext, request: RewindRequest): Promise<Evidence> {
  const { keys, group, session } = context;
  if (keys?.home) refuseOtherStore(request, group.metadata.values(), keys.home);
  const recentKeys = (await keys?.recent(session)) ?? new Map<string, KeyPositions>();
  const storedOffsets = (await keys?.offsets()) ?? [];
  const logs = await readLogs(context, request, storedOffsets);
  await readCopies(context, logs, recentKeys);
  return {
    nowMs: Date.now(),
    logs,
    recentKeys: [...recentKeys.values()],
    storedOffsets,
    announcedGroups: keys?.announcedGroups ?? [],
    retentionMs: (await keys?.retentionMs()) ?? null,
  };
}

export async function readRanges(context: RewindContext, ranges: readonly Range[]): Promise<ReadRange[]> {
  const { cluster, keys, group, session } = context;
  if (ranges.length === 0) return [];
  const starts = ranges.map(({ log: { topic, partition }, from }) => ({ topic, partition, from }));
  const older = await keys?.older(starts, session);
  const read = ranges.map(
    (range): ReadRange => ({
      ...range,
      olderKeys: older?.get(nameOf(range.log))?.offsets ?? new NumberList(),
      records: noRecords(range),
    }),
  );
  // A rewind needs no right to the skips. Without them, the preview's upper bound includes the events that were given up.
  const allSkips = await readSkips(cluster, group.id).catch((): Skips => new Map());
  await scan(context, 'the records of the period', read, ({ log, records }) => {
    const { held } = progressOf(group, nameOf(log), undefined)!;
    const heldKeyOf = held && heldKeyFinder(held);
    const skips = allSkips.get(nameOf(log));
    return (message) => {
      // The group ignores a replay for another group, even for its own former name, so that record cannot bring its event back.
      if ((addresseeOf(message) ?? group.id) !== group.id) return;
      const offset = Number(message.offset);
      records.offsets.push(offset);
      records.keyHashes.push(keyHashOf(message));
      records.timestamps.push(message.timestamp);
      if (heldKeyOf?.(message)) records.unaffected.push(offset);
      if (skips?.some((skip) => skip.offset === offset && isSkipOf(skip, message))) records.givenUp.push(offset);
    };
  });
  return read;
}

async function readLogs(
  { cluster, group, session }: RewindContext,
  { sinceMs, isFromEarliest }: RewindRequest,
  storedOffsets: readonly StoredOffset[],
): Promise<Log[]> {
  session.onProgress('Reading the offsets');
  const topics = await cluster.topics(group.topics);
  const layout = topics.flatMap(partitionsOf);
  const periodStarts = await offsetsAt(cluster, layout, isFromEarliest ? timestamps.earliest : BigInt(sinceMs));
  const bounds = await boundsOf(cluster, layout);
  const stored = new Map(storedOffsets.map((each) => [nameOf(each), each]));
  const logs: Log[] = [];
  for (const topic of topics) {
    if (topic.partitions instanceof Unknown)
      throw refusal(`Cannot describe ${topic.name} (${topic.partitions.reason})`, 'Run "sendonce doctor".');
    const isRetry = (await roleOf(cluster, topic, bounds, [group.id])) === 'retry';
    for (const partition of topic.partitions ?? []) {
      const name = nameOf(partition);
      const progress = progressOf(group, name, undefined);
      if (progress === null) continue;
      const [start, end, periodStart] = [bounds.starts, bounds.ends, periodStarts].map((offsets) => offsets.get(name));
      if (start === undefined || end === undefined || periodStart === undefined)
        throw refusal(`${name} has no leader`, 'Repeat this command when its brokers are back.');
      logs.push({
        ...partition,
        topicId: topic.topicId ?? null,
        start: Number(start),
        end: Number(end),
        committed: progress.committed,
        readTo: progress.held?.readTo ?? progress.committed,
        periodStart: Math.max(Number(start), Number(periodStart < 0n ? end : periodStart)),
        storedTo: storedOffsetIn(group.metadata.get(name) ?? null),
        stored: stored.get(name) ?? null,
        copies: isRetry ? noCopies() : null,
      });
    }
  }
  return logs;
}

function noRecords({ from, to }: Range): Records {
  const column = (): NumberList => new NumberList(Math.min(to - from, maxReservedRecords));
  return {
    offsets: column(),
    keyHashes: column(),
    timestamps: column(),
    unaffected: new NumberList(),
    givenUp: new NumberList(),
  };
}

function noCopies(): Copies {
  return {
    offsets: new NumberList(),
    keyHashes: new NumberList(),
    originLogs: new NumberList(),
    originOffsets: new NumberList(),
  };
}

/** Fills in the `copies` of each retry topic. */
async function readCopies(
  context: RewindContext,
  logs: readonly Log[],
  recentKeys: ReadonlyMap<string, KeyPositions>,
): Promise<void> {
  const indexes = new Map(logs.map((log, index) => [nameOf(log), index]));
  const ranges = logs.flatMap((log) => {
    const from = Math.min(recentKeys.get(nameOf(log))?.offsets.at(0) ?? log.end, log.periodStart, log.readTo);
    return log.copies === null ? [] : { log, copies: log.copies, from, to: log.end };
  });
  await scan(context, 'the retry topics', ranges, ({ copies }) => (message) => {
    const origin = moveOf(message, 'retry')?.origin;
    const isReplay = message.headers.get(returnedTimes) !== undefined;
    copies.offsets.push(Number(message.offset));
    copies.keyHashes.push(keyHashOf(message));
    copies.originLogs.push((origin && indexes.get(nameOf(origin))) ?? -1);
    copies.originOffsets.push(origin === undefined || isReplay ? -1 : Number(origin.offset));
  });
}

/** Passes each committed record of a range to that range's visitor, in order. */
async function scan<R extends Pick<Range, 'log' | 'from' | 'to'>>(
  { cluster, session }: RewindContext,
  subject: string,
  ranges: readonly R[],
  visitorOf: (range: R) => (message: ConsumerMessage) => void,
): Promise<void> {
  // A fetch returns nothing beyond an open transaction.
  const stableEnds = await offsetsAt(
    cluster,
    ranges.map(({ log }) => log),
    timestamps.latest,
    true,
  );
  const total = ranges.reduce((sum, { from, to }) => sum + Math.max(0, to - from), 0);
  let count = 0;
  await mapConcurrently(ranges, async (range) => {
    const { log, from } = range;
    const to = Math.min(range.to, Number(stableEnds.get(nameOf(log)) ?? range.to));
    const visit = visitorOf(range);
    for await (const { messages } of pagesOf(
      cluster,
      { ...log, from, to },
      { maxBytes: fetchBytes, isDeferred: true },
    )) {
      session.interrupt?.throwIfAborted();
      for (const message of messages) visit(message);
      count += messages.length;
      // A suspended loop keeps its page during the next fetch, and so many surviving objects would double the heap.
      messages.length = 0;
      session.onProgress(`Reading ${subject}: ${count} of up to ${total}`);
    }
  });
}
