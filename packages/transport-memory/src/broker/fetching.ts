import { decodeRecords } from '@sendonce/producer-core/record-batch';
import { protocolErrorCodes, type Runtime, type TimerHandle } from '@sendonce/producer-core/transport';
import type { Codecs } from '../config/codecs.ts';
import { scheduleQuietly } from '../config/quiet-timer.ts';
import type { Partition } from '../replication/partition.ts';
import type { PartitionMember } from '../replication/partition-member.ts';
import type { FetchedPartition, FetchRequest, FoundOffset, OffsetQuery, PartitionName } from './requests.ts';

const {
  FENCED_LEADER_EPOCH,
  NONE,
  NOT_LEADER_OR_FOLLOWER,
  OFFSET_OUT_OF_RANGE,
  UNKNOWN_LEADER_EPOCH,
  UNKNOWN_TOPIC_OR_PARTITION,
} = protocolErrorCodes;

export type FindPartition = (topic: string, partition: number) => Partition | undefined;

/** The broker's member of a partition, if it leads; else the error to answer. Who is wrong about the leader epoch hears of that first (KIP-320). */
export function leaderFor(
  brokerId: number,
  partition: Partition | undefined,
  currentLeaderEpoch: number,
): PartitionMember | number {
  if (partition === undefined) return UNKNOWN_TOPIC_OR_PARTITION;
  const member = partition.member(brokerId);
  if (member === undefined) return NOT_LEADER_OR_FOLLOWER;
  const { leaderEpoch } = member.view;
  if (currentLeaderEpoch >= 0 && currentLeaderEpoch !== leaderEpoch)
    return currentLeaderEpoch < leaderEpoch ? FENCED_LEADER_EPOCH : UNKNOWN_LEADER_EPOCH;
  return member.believesItLeads ? member : NOT_LEADER_OR_FOLLOWER;
}

/** Errors that come with the name of the leader (KIP-951). */
const errorsAboutLeader: readonly number[] = [NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH];

/** What a fetch finds now: whole batches below the high watermark. The first one comes however large it is, so that a consumer gets on. */
function readNow(
  brokerId: number,
  find: FindPartition,
  { partitions, maxBytes, isReadCommitted }: FetchRequest,
): { readonly found: FetchedPartition[]; readonly bytes: number } {
  let bytes = 0;
  const found = partitions.map((asked): FetchedPartition => {
    const { topic, partition, currentLeaderEpoch, fetchOffset, maxBytes: partitionMaxBytes } = asked;
    const known = find(topic, partition);
    const member = leaderFor(brokerId, known, currentLeaderEpoch);
    const nothing = {
      topic,
      partition,
      highWatermark: -1,
      lastStableOffset: -1,
      logStartOffset: -1,
      aborted: [],
      batches: [],
    };
    if (typeof member === 'number') {
      const currentLeader = errorsAboutLeader.includes(member)
        ? known?.leaderKnownTo(known.member(brokerId))
        : undefined;
      return { ...nothing, errorCode: member, currentLeader };
    }
    const { log, highWatermark, lastStableOffset } = member.replica;
    const { logStartOffset } = log;
    const end = isReadCommitted ? lastStableOffset : highWatermark;
    if (fetchOffset < logStartOffset || fetchOffset > log.logEndOffset)
      return { ...nothing, logStartOffset, errorCode: OFFSET_OUT_OF_RANGE };
    const batches: Uint8Array[] = [];
    let readTo = fetchOffset;
    let left = Math.min(partitionMaxBytes, maxBytes - bytes);
    for (const batch of fetchOffset < end ? log.batchesFrom(fetchOffset) : []) {
      if (batch.nextOffset > end || (batch.sizeBytes > left && bytes > 0)) break;
      batches.push(batch.bytes);
      bytes += batch.sizeBytes;
      left -= batch.sizeBytes;
      readTo = batch.nextOffset;
    }
    const aborted = isReadCommitted ? member.replica.abortedBetween(fetchOffset, readTo) : [];
    return { topic, partition, errorCode: NONE, highWatermark, lastStableOffset, logStartOffset, aborted, batches };
  });
  return { found, bytes };
}

/** Fetches that wait on one broker for records to come. */
export class WaitingFetches {
  readonly #brokerId: number;
  readonly #find: FindPartition;
  readonly #runtime: Runtime;
  readonly #waiting = new Set<{
    readonly look: () => void;
    readonly stop: () => void;
    readonly waitNoLonger: () => void;
  }>();

  constructor(brokerId: number, find: FindPartition, runtime: Runtime) {
    this.#brokerId = brokerId;
    this.#find = find;
    this.#runtime = runtime;
  }

  /** Answers at once when there is enough, or something is wrong; else as soon as that is so, or when the time is over. */
  fetch(request: FetchRequest, isRunning: () => boolean, done: (found: readonly FetchedPartition[]) => void): void {
    // Not by the clock: a platform's timer may run a moment before its time.
    let isOver = request.maxWaitMs === 0;
    const isAnswered = (): boolean => {
      const { found, bytes } = readNow(this.#brokerId, this.#find, request);
      if (bytes < request.minBytes && !isOver && found.every(({ errorCode }) => errorCode === NONE)) return false;
      stop();
      done(found);
      return true;
    };
    let timer: TimerHandle | null = null;
    let unwatch: (() => void)[] = [];
    const look = (): void => {
      // A frozen process looks again when it wakes up.
      if (isRunning()) isAnswered();
    };
    const waitNoLonger = (): void => {
      isOver = true;
      look();
    };
    const waiting = { look, stop: () => stop(), waitNoLonger };
    const stop = (): void => {
      if (timer !== null) this.#runtime.cancel(timer);
      for (const each of unwatch) each();
      this.#waiting.delete(waiting);
    };
    if (isAnswered()) return;
    this.#waiting.add(waiting);
    timer = scheduleQuietly(this.#runtime, request.maxWaitMs, waitNoLonger);
    unwatch = request.partitions.map(({ topic, partition }) => this.#find(topic, partition)!.watch(look));
  }

  /** The process was frozen, and goes on. */
  lookAgain(): void {
    for (const { look } of [...this.#waiting]) look();
  }

  /** Answers with what there is. */
  answerAll(): void {
    for (const { waitNoLonger } of [...this.#waiting]) waitNoLonger();
  }

  /** The process died: nobody is answered. */
  die(): void {
    for (const { stop } of [...this.#waiting]) stop();
  }
}

/** Kafka's numbers for places in a log that are not times. */
const atTheEnd = -1;
const atTheBeginning = -2;
const atTheNewestRecord = -3;
const atTheLocalBeginning = -4;
const atTheTieredEnd = -5;

/** Where in a partition the first record is that is not older than a time. */
export function findOffset(
  brokerId: number,
  find: FindPartition,
  codecs: Codecs,
  query: OffsetQuery,
  isReadCommitted: boolean,
): FoundOffset {
  const { topic, partition, currentLeaderEpoch, timestampMs } = query;
  const where: PartitionName = { topic, partition };
  const member = leaderFor(brokerId, find(topic, partition), currentLeaderEpoch);
  const nothing = { ...where, errorCode: NONE, offset: -1, timestampMs: -1, leaderEpoch: -1 };
  if (typeof member === 'number') return { ...nothing, errorCode: member };
  const { log, highWatermark, lastStableOffset } = member.replica;
  const end = isReadCommitted ? lastStableOffset : highWatermark;
  const found = { ...nothing, leaderEpoch: member.view.leaderEpoch };
  if (timestampMs === atTheEnd) return { ...found, offset: end };
  if (timestampMs === atTheBeginning || timestampMs === atTheLocalBeginning) {
    const [first] = log.batchesFrom(log.logStartOffset);
    const leaderEpoch = first?.header.partitionLeaderEpoch ?? found.leaderEpoch;
    return { ...found, leaderEpoch, offset: log.logStartOffset };
  }
  // There is no tiered storage.
  if (timestampMs === atTheTieredEnd) return nothing;
  let newest: FoundOffset | null = null;
  for (const batch of log.batches()) {
    if (batch.nextOffset > end) break;
    const { maxTimestampMs, partitionLeaderEpoch: leaderEpoch } = batch.header;
    if (
      timestampMs === atTheNewestRecord ? maxTimestampMs <= (newest?.timestampMs ?? -1) : maxTimestampMs < timestampMs
    )
      continue;
    // A broker has looked into every batch before it stored it: the codec is loaded.
    const records = decodeRecords(batch.bytes, batch.header, { codecs: codecs.loaded });
    const atLeast = timestampMs === atTheNewestRecord ? maxTimestampMs : timestampMs;
    const record = records.find(({ timestamp, offset }) => timestamp >= atLeast && offset >= log.logStartOffset);
    if (record === undefined) continue;
    newest = { ...found, leaderEpoch, offset: Number(record.offset), timestampMs: record.timestamp };
    if (timestampMs !== atTheNewestRecord) return newest;
  }
  return newest ?? nothing;
}
