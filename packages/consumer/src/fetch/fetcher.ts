import { fetch } from '@sendonce/kafka-protocol';
import {
  type ProtocolRequestOptions,
  type ProtocolTransport,
  protocolErrorCodes,
  protocolErrorName,
  type Runtime,
  SendonceError,
} from '@sendonce/producer-core/transport';
import type { ClusterView, Leader } from '../cluster/cluster-view.ts';
import { groupByTopic } from '../model/topic-partition.ts';
import { clusterPlace, fetchingPlaceOf } from '../observe/error-sources.ts';
import type { Observer } from '../observe/observer.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import { LeaderEpochs, type Position } from '../partition/leader-epochs.ts';
import type { Partition } from '../partition/partition.ts';
import { AdaptiveTimeout } from '../time/adaptive-timeout.ts';
import { Alarm } from '../time/alarm.ts';
import { backoffMs } from '../time/backoff.ts';
import { within } from '../time/within.ts';
import { epochEnds } from './epoch-ends.ts';
import { fetchActionFor } from './fetch-table.ts';
import { splitBatches } from './split-batches.ts';

export interface FetcherOptions {
  readonly fetchAheadBytes: number;
  readonly isolation: 'read_committed' | 'read_uncommitted';
}

type FetchPartitionResponse = ReturnType<
  typeof fetch.decodeResponse
>['body']['responses'][number]['partitions'][number];

type RequestOptions = Pick<ProtocolRequestOptions, 'timeoutMs' | 'connection'>;

/** How long the broker may hold a fetch (`fetch.max.wait.ms`). */
const longPollMs = 500;
/** Used while other partitions may need the same connection. */
const shortPollMs = 50;
/** Two fetches per broker, so that a drained partition need not wait for another's long poll. */
const lanesPerBroker = 2;
/**
 * For all partitions together: a larger response has left the CPU cache by the time it is decoded.
 */
const responseBytesMax = 8 * 1024 * 1024;
/** The prefetch limit per partition. More does not raise throughput. */
const aheadBytesMax = 8 * 1024 * 1024;
const longestPauseMs = 1_000;
/** Later versions name topics by ID, so that a recreated topic is not mistaken for the old one. */
const lastVersionWithNames = 12;
const newestVersion = 18;
/** Errors that end sooner, as in a leader change, are not reported. */
const graceMs = 5_000;
/**
 * If a response is this late, metadata is refreshed: the broker may be frozen and no longer the
 * leader.
 */
const lateAfterMs = 1_000;
/** A leader in an earlier epoch than the position is taken to be stale for so many tries. After that, the epoch is taken to be another log's. */
const staleLeaderTries = 30;

interface BrokerState {
  readonly busyLanes: Set<number>;
  readonly timeout: AdaptiveTimeout;
}

/**
 * Prefetches from its leader for every partition whose buffer has room (rule H7). A partition whose
 * fetch fails waits for a metadata refresh and does not block the others.
 */
export class Fetcher {
  readonly #transport: ProtocolTransport;
  readonly #runtime: Runtime;
  readonly #cluster: ClusterView;
  readonly #observer: Observer;
  readonly #errors: OngoingErrors;
  readonly #options: FetcherOptions;
  readonly #partitions: ReadonlyMap<string, Partition>;
  readonly #alarm: Alarm;
  readonly #brokers = new Map<number, BrokerState>();
  /** Consecutive failures per partition. */
  readonly #failures = new Map<Partition, number>();
  /** Partitions whose leader is unknown. */
  readonly #needsMetadata = new Set<Partition>();
  /** By partition name. Includes revoked partitions, since deleting a topic revokes them. */
  readonly #topicIds = new Map<string, string>();
  /** Counts responses that contained records. */
  #fills = 0;
  #isFindingLeaders = false;
  #isScheduled = false;
  #isClosed = false;

  constructor(
    transport: ProtocolTransport,
    runtime: Runtime,
    cluster: ClusterView,
    observer: Observer,
    errors: OngoingErrors,
    options: FetcherOptions,
    partitions: ReadonlyMap<string, Partition>,
  ) {
    this.#transport = transport;
    this.#runtime = runtime;
    this.#cluster = cluster;
    this.#observer = observer;
    this.#errors = errors;
    this.#options = options;
    this.#partitions = partitions;
    this.#alarm = new Alarm(runtime);
  }

  /**
   * Call when partitions, their buffers or their leaders change. Calls in one event-loop turn are
   * coalesced.
   */
  wake(): void {
    if (this.#isScheduled || this.#isClosed) return;
    this.#isScheduled = true;
    this.#runtime.endOfTurn(() => {
      this.#isScheduled = false;
      this.#dispatch();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#alarm.ring();
  }

  /**
   * Both the buffer level below which a partition is fetched and the fetch size, so a buffer never
   * exceeds twice this plus one batch.
   */
  get #halfShareBytes(): number {
    const shareBytes = Math.min(aheadBytesMax, this.#options.fetchAheadBytes / this.#partitions.size);
    return Math.max(1, Math.floor(shareBytes / 2));
  }

  #dispatch(): void {
    if (this.#isClosed) return;
    for (const partition of this.#failures.keys()) if (!this.#isHeld(partition)) this.#forget(partition);
    const roomBytes = this.#halfShareBytes;
    const fetchable = new Map<number, Partition[]>();
    for (const partition of this.#partitions.values()) {
      this.#compareTopic(partition);
      if (partition.state !== 'running' || partition.isPaused || this.#needsMetadata.has(partition)) continue;
      const leader = this.#leaderOf(partition).brokerId;
      if (this.#isInFlight(partition, leader) || partition.bufferedBytes >= roomBytes) continue;
      if (leader < 0) {
        this.#needsMetadata.add(partition);
        continue;
      }
      const others = fetchable.get(leader);
      if (others === undefined) fetchable.set(leader, [partition]);
      else others.push(partition);
    }
    // The broker fills its response in request order, so the most recently served partition goes
    // last.
    for (const [brokerId, partitions] of fetchable)
      void this.#fetch(
        brokerId,
        partitions.toSorted((one, other) => one.filledAt - other.filledAt),
      );
    if (this.#needsMetadata.size > 0) void this.#findLeaders();
  }

  /** A pending fetch from a former leader is not waited for. */
  #isInFlight({ inFlightBroker }: Partition, leader: number): boolean {
    return inFlightBroker !== null && (inFlightBroker === leader || leader < 0);
  }

  /** A recreated topic is read from its beginning: the old offsets mean nothing in its log. */
  #compareTopic(partition: Partition): void {
    const topicId = this.#cluster.topicIdOf(partition.topic);
    if (topicId === undefined || topicId === partition.topicId) return;
    const lastId = this.#topicIds.get(partition.name) ?? topicId;
    this.#topicIds.set(partition.name, topicId);
    // A newly assigned partition starts at the group's offset: another member may already have read
    // the new topic.
    if (partition.topicId === undefined) partition.topicId = topicId;
    else partition.startOver(topicId);
    if (lastId === topicId) return;
    const { topic, partition: index } = partition;
    this.#observer.event({ type: 'topic-recreated', topic, partition: index });
  }

  /** Sends one request on a free connection: positions are validated first, and fetched from on the next turn. */
  async #fetch(brokerId: number, fetchable: readonly Partition[]): Promise<void> {
    const { busyLanes, timeout } = this.#brokerOf(brokerId);
    const lane = Array.from({ length: lanesPerBroker }, (_, index) => index).find((index) => !busyLanes.has(index));
    if (lane === undefined) return;
    busyLanes.add(lane);
    const unvalidated = fetchable.filter((partition) => this.#needsValidation(partition));
    const isValidation = unvalidated.length > 0;
    const partitions = isValidation ? unvalidated : fetchable;
    for (const partition of partitions) partition.inFlightBroker = brokerId;
    const sentAtMs = this.#runtime.monotonicMs();
    const maxWaitMs = this.#isEverythingOf(brokerId, partitions) ? longPollMs : shortPollMs;
    const checkLeader = (): void => {
      void this.#refresh();
      lateTimer = this.#runtime.schedule(lateAfterMs, checkLeader);
    };
    let lateTimer = this.#runtime.schedule(maxWaitMs + lateAfterMs, checkLeader);
    const isAwaited = ({ inFlightBroker }: Partition): boolean => inFlightBroker === brokerId;
    try {
      const options = { timeoutMs: maxWaitMs + timeout.ms, connection: `fetch ${lane}` };
      if (isValidation) await this.#validate(brokerId, partitions, options);
      else await this.#read(brokerId, partitions, maxWaitMs, options);
      timeout.succeeded(this.#runtime.monotonicMs() - sentAtMs - maxWaitMs);
    } catch (error) {
      timeout.failed(this.#runtime.monotonicMs() - sentAtMs);
      for (const partition of partitions.filter(isAwaited)) this.#failed(partition, error);
    } finally {
      this.#runtime.cancel(lateTimer);
      busyLanes.delete(lane);
      for (const partition of partitions.filter(isAwaited)) partition.inFlightBroker = null;
      this.wake();
    }
  }

  /** Metadata from a broker that lags behind does not replace a newer leader while fetches from it succeed. */
  #leaderOf(partition: Partition): Leader {
    const leader = this.#cluster.leaderAndEpochOf(partition);
    const { validatedBy } = partition;
    return validatedBy !== null && leader.epoch >= 0 && leader.epoch < validatedBy.epoch ? validatedBy : leader;
  }

  /** Only another leader can have truncated the log, and only known epochs can show it (KIP-320). */
  #needsValidation(partition: Partition): boolean {
    const { epoch } = this.#leaderOf(partition);
    const { last } = partition.epochs;
    return epoch >= 0 && last >= 0 && epoch !== last && epoch !== partition.validatedBy?.epoch;
  }

  async #validate(brokerId: number, partitions: readonly Partition[], options: RequestOptions): Promise<void> {
    const requested = partitions.map((each) => ({ each, epochs: each.epochs, leader: this.#leaderOf(each) }));
    const queries = requested.map(({ each: { topic, partition }, epochs, leader }) => ({
      topic,
      partition,
      currentLeaderEpoch: leader.epoch,
      leaderEpoch: epochs.last,
    }));
    const ends = await epochEnds(this.#transport, brokerId, queries, options);
    for (const { each, epochs, leader } of requested) {
      // It may have been revoked or moved by a seek meanwhile.
      if (each.inFlightBroker !== brokerId || each.state !== 'running' || each.epochs !== epochs) continue;
      const end = ends.get(each.name);
      if (end?.errorCode === protocolErrorCodes.NONE) this.#takeEpochEnd(each, leader, end);
      else this.#refused(each, end?.errorCode ?? protocolErrorCodes.UNKNOWN_SERVER_ERROR);
    }
  }

  #takeEpochEnd(partition: Partition, leader: Leader, end: Position): void {
    if (end.offset >= 0) {
      const agreed = partition.epochs.agreesUntil(end);
      if (agreed.offset >= partition.fetchOffset) partition.validatedBy = leader;
      else this.#leavePosition(partition, agreed);
      return;
    }
    const { last } = partition.epochs;
    if (last > leader.epoch && (this.#failures.get(partition) ?? 0) < staleLeaderTries) {
      const reason = `The position has leader epoch ${last}, but the leader, broker ${leader.brokerId}, is in epoch ${leader.epoch}.`;
      this.#failed(partition, new SendonceError(reason, { code: 'FETCH', retriable: true }));
    } else partition.epochs = new LeaderEpochs(-1);
  }

  /** The fetch position is not in the leader's log. What was fetched is handled first: it may be gone from there. */
  #leavePosition(partition: Partition, truncatedAt: Position | null): void {
    if (partition.handledTo < partition.fetchOffset) {
      this.#postpone(partition);
      return;
    }
    this.#recovered(partition);
    partition.truncatedAt = truncatedAt;
    partition.restart();
  }

  async #read(
    brokerId: number,
    partitions: readonly Partition[],
    maxWaitMs: number,
    options: RequestOptions,
  ): Promise<void> {
    for (const partition of partitions) partition.validatedBy = this.#leaderOf(partition);
    const requested = partitions.map((partition) => ({
      partition,
      epochs: partition.epochs,
      from: partition.fetchOffset,
    }));
    const areIdsKnown = partitions.every(({ topicId }) => topicId !== undefined);
    const { version, body } = await this.#transport.request(brokerId, fetch, this.#requestFor(partitions, maxWaitMs), {
      ...options,
      versions: { min: 4, max: areIdsKnown ? newestVersion : lastVersionWithNames },
    });
    const responses = new Map(
      body.responses.flatMap(({ topic, topicId, partitions: members }) =>
        members.map((response) => [
          `${version > lastVersionWithNames ? topicId : topic} ${response.partitionIndex}`,
          response,
        ]),
      ),
    );
    for (const { partition, epochs, from } of requested) {
      const { topic, topicId, partition: index } = partition;
      const response = responses.get(`${version > lastVersionWithNames ? topicId : topic} ${index}`);
      // After a restart the same offset may be another position, which has to be validated first.
      const isAwaited = partition.inFlightBroker === brokerId && partition.epochs === epochs;
      if (response !== undefined && isAwaited) this.#take(partition, from, response);
    }
  }

  #brokerOf(brokerId: number): BrokerState {
    const known = this.#brokers.get(brokerId);
    if (known !== undefined) return known;
    const broker: BrokerState = { busyLanes: new Set(), timeout: new AdaptiveTimeout() };
    this.#brokers.set(brokerId, broker);
    return broker;
  }

  /** If so, no other partition can need the connection during a long poll. */
  #isEverythingOf(brokerId: number, partitions: readonly Partition[]): boolean {
    let led = 0;
    for (const partition of this.#partitions.values()) if (this.#leaderOf(partition).brokerId === brokerId) led++;
    return led === partitions.length;
  }

  #requestFor(partitions: readonly Partition[], maxWaitMs: number) {
    const partitionMaxBytes = this.#halfShareBytes;
    return {
      maxWaitMs,
      minBytes: 1,
      maxBytes: responseBytesMax,
      isolationLevel: this.#options.isolation === 'read_committed' ? 1 : 0,
      topics: groupByTopic(partitions).map(({ topic, partitions: members }) => ({
        topic,
        topicId: members[0]!.topicId,
        partitions: members.map(({ partition, fetchOffset, validatedBy }) => ({
          partition,
          currentLeaderEpoch: validatedBy?.epoch ?? -1,
          fetchOffset: BigInt(fetchOffset),
          partitionMaxBytes,
        })),
      })),
    };
  }

  #take(partition: Partition, from: number, response: FetchPartitionResponse): void {
    // It was revoked, or moved by a seek, while the request was in flight.
    if (partition.state !== 'running' || partition.fetchOffset !== from) return;
    const action = fetchActionFor(response.errorCode);
    if (action === 'find-offset') {
      this.#leavePosition(partition, null);
      return;
    }
    if (action !== 'take') {
      this.#refused(partition, response.errorCode);
      return;
    }
    // The position is in this leader's log, so the next leader can validate it even if no record comes.
    partition.epochs.assume(partition.validatedBy?.epoch ?? -1);
    this.#recovered(partition);
    const { highWatermark, lastStableOffset, logStartOffset, abortedTransactions, records } = response;
    const isCommittedOnly = this.#options.isolation === 'read_committed' && lastStableOffset >= 0n;
    partition.readableTo = Number(isCommittedOnly ? lastStableOffset : highWatermark);
    partition.highWatermark = Number(highWatermark);
    partition.lastStableOffset = Number(lastStableOffset >= 0n ? lastStableOffset : highWatermark);
    partition.logStartOffset = Number(logStartOffset);
    if (records !== null && records.length > 0) partition.filledAt = ++this.#fills;
    for (const piece of records ?? []) {
      const bytes = Buffer.from(piece.buffer, piece.byteOffset, piece.byteLength);
      partition.add(splitBatches(bytes, abortedTransactions ?? []));
    }
  }

  #recovered(partition: Partition): void {
    if (this.#failures.delete(partition)) this.#errors.ended(fetchingPlaceOf(partition));
  }

  #refused(partition: Partition, errorCode: number): void {
    const reason = this.#cluster.faultOf(partition.topic) ?? `The broker returned ${protocolErrorName(errorCode)}.`;
    this.#failed(partition, new SendonceError(reason, { code: 'FETCH', retriable: true }));
  }

  #failed(partition: Partition, error: unknown): void {
    if (this.#isClosed || partition.state !== 'running') return;
    this.#postpone(partition);
    this.#errors.failed(fetchingPlaceOf(partition), error, graceMs);
  }

  /** Fetches the partition again after a backoff and a metadata refresh. */
  #postpone(partition: Partition): void {
    this.#failures.set(partition, (this.#failures.get(partition) ?? 0) + 1);
    this.#needsMetadata.add(partition);
    partition.validatedBy = null;
  }

  /**
   * Refreshes metadata with exponential backoff, so that a leaderless partition costs almost
   * nothing.
   */
  async #findLeaders(): Promise<void> {
    if (this.#isFindingLeaders) return;
    this.#isFindingLeaders = true;
    const failures = Math.max(0, ...[...this.#needsMetadata].map((partition) => this.#failures.get(partition) ?? 0));
    await this.#alarm.wait(backoffMs(failures, longestPauseMs, this.#runtime));
    // The broker that serves metadata may be frozen too. Meanwhile the known leaders are retried.
    if (!this.#isClosed) await within(lateAfterMs, this.#refresh(), this.#runtime);
    for (const partition of this.#needsMetadata) {
      const isLed = this.#cluster.leaderOf(partition) >= 0;
      if (isLed || !this.#isHeld(partition)) this.#needsMetadata.delete(partition);
      else this.#noLeader(partition);
    }
    this.#isFindingLeaders = false;
    this.wake();
  }

  async #refresh(): Promise<void> {
    try {
      await this.#cluster.refresh();
      this.#errors.ended(clusterPlace);
    } catch (error) {
      if (!this.#isClosed) this.#errors.failed(clusterPlace, error, graceMs);
    }
  }

  #isHeld(partition: Partition): boolean {
    return this.#partitions.get(partition.name) === partition;
  }

  /** A revoked partition's errors are left to its next owner. */
  #forget(partition: Partition): void {
    this.#failures.delete(partition);
    this.#needsMetadata.delete(partition);
    this.#errors.forget(fetchingPlaceOf(partition));
  }

  #noLeader(partition: Partition): void {
    const reason = this.#cluster.faultOf(partition.topic) ?? `Partition ${partition.name} has no leader.`;
    this.#failed(partition, new SendonceError(reason, { code: 'NO_LEADER', retriable: true }));
  }
}
