import type { Runtime, TimerHandle } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { decodeRecords } from '@sendonce/kafka-protocol/record-batch';
import type { Codecs } from '../config/codecs.ts';
import { scheduleQuietly } from '../config/quiet-timer.ts';
import type { Controller } from '../replication/controller.ts';
import type { Partition } from '../replication/partition.ts';
import type { PartitionMember } from '../replication/partition-member.ts';
import type {
  FetchedPartition,
  FetchRequest,
  FetchTarget,
  FoundOffset,
  OffsetQuery,
  PartitionName,
} from './requests.ts';

const {
  FENCED_LEADER_EPOCH,
  NONE,
  NOT_LEADER_OR_FOLLOWER,
  OFFSET_OUT_OF_RANGE,
  UNKNOWN_SERVER_ERROR,
  UNKNOWN_LEADER_EPOCH,
  UNKNOWN_TOPIC_OR_PARTITION,
} = protocolErrorCodes;

export type FindPartition = (topic: string, partition: number) => Partition | undefined;

/**
 * Returns the broker's replica if it is the leader, otherwise an error code. The leader epoch is checked first
 * (KIP-320).
 */
export function leaderFor(
  brokerId: number,
  partition: Partition | undefined,
  currentLeaderEpoch: number,
): PartitionMember | number {
  if (partition === undefined) return UNKNOWN_TOPIC_OR_PARTITION;
  const member = partition.member(brokerId);
  if (member === undefined) return NOT_LEADER_OR_FOLLOWER;
  const { leaderEpoch } = member.view;
  if (currentLeaderEpoch !== -1 && currentLeaderEpoch !== leaderEpoch)
    return currentLeaderEpoch < leaderEpoch ? FENCED_LEADER_EPOCH : UNKNOWN_LEADER_EPOCH;
  return member.believesItLeads ? member : NOT_LEADER_OR_FOLLOWER;
}

/** Errors that include the current leader (KIP-951). */
const errorsAboutLeader: readonly number[] = [NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH];

/** What fetches need of the cluster. */
export type FetchedCluster = Pick<Controller, 'partition' | 'isOtherTopic' | 'rackOf'>;

export function failedFetch({ topic, topicId, partition }: FetchTarget, errorCode: number): FetchedPartition {
  const offsets = { highWatermark: -1, lastStableOffset: -1, logStartOffset: -1 };
  return { topic, topicId, partition, errorCode, ...offsets, aborted: [], batches: [] };
}

/** An in-sync follower in the client's rack that has the offset, unless the leader is in that rack (KIP-392). */
function preferredReplica(
  cluster: FetchedCluster,
  partition: Partition,
  leader: PartitionMember,
  rackId: string,
  fetchOffset: number,
): number | undefined {
  if (cluster.rackOf(leader.brokerId) === rackId) return undefined;
  return leader.view.isr.find((brokerId) => {
    const log = cluster.rackOf(brokerId) === rackId ? partition.member(brokerId)?.replica.log : undefined;
    return log !== undefined && log.logStartOffset <= fetchOffset && fetchOffset <= log.logEndOffset;
  });
}

/**
 * Reads whole batches below the high watermark. The first is returned whatever its size, so that consumers make
 * progress. Followers serve only clients that name a rack.
 */
function readNow(
  brokerId: number,
  cluster: FetchedCluster,
  { partitions, maxBytes, isReadCommitted, rackId }: FetchRequest,
): { readonly found: FetchedPartition[]; readonly bytes: number } {
  let bytes = 0;
  const found = partitions.map((requested): FetchedPartition => {
    const { topic, topicId, partition, currentLeaderEpoch, fetchOffset, maxBytes: partitionMaxBytes } = requested;
    // A session may outlive its topic, and another may have taken the name.
    const isDeleted = cluster.isOtherTopic(topic, topicId);
    const known = isDeleted ? undefined : cluster.partition(topic, partition);
    const leader = leaderFor(brokerId, known, currentLeaderEpoch);
    const member = leader === NOT_LEADER_OR_FOLLOWER && rackId !== '' ? (known?.member(brokerId) ?? leader) : leader;
    if (typeof member === 'number') {
      const currentLeader = errorsAboutLeader.includes(member)
        ? known?.leaderKnownTo(known.member(brokerId))
        : undefined;
      return { ...failedFetch(requested, member), currentLeader };
    }
    const { log, highWatermark, lastStableOffset } = member.replica;
    const { logStartOffset } = log;
    const end = isReadCommitted ? lastStableOffset : highWatermark;
    if (fetchOffset < logStartOffset || fetchOffset > log.logEndOffset)
      return failedFetch(requested, OFFSET_OUT_OF_RANGE);
    if (Math.min(partitionMaxBytes, maxBytes) < 0 && fetchOffset < end)
      return failedFetch(requested, UNKNOWN_SERVER_ERROR);
    const preferredReadReplica =
      member === leader && rackId !== '' ? preferredReplica(cluster, known!, member, rackId, fetchOffset) : undefined;
    const batches: Uint8Array[] = [];
    let readTo = fetchOffset;
    let left = Math.min(partitionMaxBytes, maxBytes - bytes);
    for (const batch of fetchOffset < end && preferredReadReplica === undefined ? log.batchesFrom(fetchOffset) : []) {
      if (batch.nextOffset > end || (batch.sizeBytes > left && bytes > 0)) break;
      batches.push(batch.bytes);
      bytes += batch.sizeBytes;
      left -= batch.sizeBytes;
      readTo = batch.nextOffset;
    }
    const aborted = isReadCommitted ? member.replica.abortedBetween(fetchOffset, readTo) : [];
    return {
      topic,
      topicId,
      partition,
      errorCode: NONE,
      preferredReadReplica,
      highWatermark,
      lastStableOffset,
      logStartOffset,
      aborted,
      batches,
    };
  });
  return { found, bytes };
}

/** A broker's delayed fetches (Kafka's fetch purgatory). */
export class WaitingFetches {
  readonly #brokerId: number;
  readonly #cluster: FetchedCluster;
  readonly #runtime: Runtime;
  readonly #waiting = new Set<{
    readonly recheck: () => void;
    readonly stop: () => void;
    readonly waitNoLonger: () => void;
  }>();

  constructor(brokerId: number, cluster: FetchedCluster, runtime: Runtime) {
    this.#brokerId = brokerId;
    this.#cluster = cluster;
    this.#runtime = runtime;
  }

  /** Responds once `minBytes` are available, an error occurs or `maxWaitMs` has passed. */
  fetch(request: FetchRequest, isRunning: () => boolean, done: (found: readonly FetchedPartition[]) => void): void {
    // A flag rather than the clock: platform timers can fire slightly early.
    let isOver = request.maxWaitMs === 0;
    const tryRespond = (): boolean => {
      const { found, bytes } = readNow(this.#brokerId, this.#cluster, request);
      const mayWait =
        found.length > 0 && found.every((each) => each.errorCode === NONE && each.preferredReadReplica === undefined);
      if (bytes < request.minBytes && !isOver && mayWait) return false;
      stop();
      done(found);
      return true;
    };
    let timer: TimerHandle | null = null;
    let unwatch: (() => void)[] = [];
    const recheck = (): void => {
      // A paused broker rechecks on resume.
      if (isRunning()) tryRespond();
    };
    const waitNoLonger = (): void => {
      isOver = true;
      recheck();
    };
    const waiting = { recheck, stop: () => stop(), waitNoLonger };
    const stop = (): void => {
      if (timer !== null) this.#runtime.cancel(timer);
      for (const each of unwatch) each();
      this.#waiting.delete(waiting);
    };
    if (tryRespond()) return;
    this.#waiting.add(waiting);
    timer = scheduleQuietly(this.#runtime, request.maxWaitMs, waitNoLonger);
    unwatch = request.partitions.map(({ topic, partition }) =>
      this.#cluster.partition(topic, partition)!.watch(recheck),
    );
  }

  /** Rechecks the delayed fetches after a resume. */
  recheckAll(): void {
    for (const { recheck } of [...this.#waiting]) recheck();
  }

  /** Completes every fetch with the data available. */
  completeAll(): void {
    for (const { waitNoLonger } of [...this.#waiting]) waitNoLonger();
  }

  /** The broker died: no responses are sent. */
  die(): void {
    for (const { stop } of [...this.#waiting]) stop();
  }
}

/** ListOffsets' special timestamps. */
const atTheEnd = -1;
const atTheBeginning = -2;
const atTheNewestRecord = -3;
const atTheLocalBeginning = -4;
const atTheTieredEnd = -5;

/** Finds the first record at or after a timestamp. */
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
    // The broker validated this batch, so its codec is loaded.
    const records = decodeRecords(batch.bytes, batch.header, { codecs: codecs.loaded });
    const atLeast = timestampMs === atTheNewestRecord ? maxTimestampMs : timestampMs;
    const record = records.find(({ timestamp, offset }) => timestamp >= atLeast && offset >= log.logStartOffset);
    if (record === undefined) continue;
    newest = { ...found, leaderEpoch, offset: Number(record.offset), timestampMs: record.timestamp };
    if (timestampMs !== atTheNewestRecord) return newest;
  }
  return newest ?? nothing;
}
