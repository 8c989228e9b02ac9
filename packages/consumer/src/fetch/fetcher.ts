import { fetch } from '@sendonce/kafka-protocol';
import {
  type ProtocolTransport,
  protocolErrorName,
  type Runtime,
  SendonceError,
} from '@sendonce/producer-core/transport';
import type { ClusterView } from '../cluster/cluster-view.ts';
import { groupByTopic } from '../model/topic-partition.ts';
import type { Observer } from '../observe/observer.ts';
import { clusterPlace, fetchingPlaceOf } from '../observe/places.ts';
import type { Troubles } from '../observe/troubles.ts';
import type { Partition } from '../partition/partition.ts';
import { Alarm } from '../time/alarm.ts';
import { backoffMs } from '../time/backoff.ts';
import { Patience } from '../time/patience.ts';
import { within } from '../time/within.ts';
import { fetchActionFor } from './fetch-table.ts';
import { splitBatches } from './split-batches.ts';

export interface FetcherOptions {
  readonly fetchAheadBytes: number;
  readonly isolation: 'read_committed' | 'read_uncommitted';
}

type FetchAnswer = ReturnType<typeof fetch.decodeResponse>['body']['responses'][number]['partitions'][number];

/** A request waits at the broker for records that long. */
const longPollMs = 500;
/** Shorter while other partitions may want to be asked for on the same connection. */
const shortPollMs = 50;
/** Two requests to a broker: what ran dry need not wait for one that waits for others. */
const lanesPerBroker = 2;
/** Of all partitions together: more in one piece has left the processor's cache when it is read. */
const responseBytesMax = 8 * 1024 * 1024;
/** The most that is fetched ahead of one partition. More makes nothing faster. */
const aheadBytesMax = 8 * 1024 * 1024;
const longestPauseMs = 1_000;
/** From the next one on a fetch names topics by their ids, so that the log of a topic made again is not taken for the old one's. */
const lastVersionWithNames = 12;
const newestVersion = 18;
/** A leader that moves is nobody's concern for so long. */
const patienceMs = 5_000;
/** Who owes an answer for longer may not lead any more, as a broker that is frozen. */
const lateAfterMs = 1_000;

interface BrokerState {
  readonly busyLanes: Set<number>;
  readonly patience: Patience;
}

/**
 * Fetches ahead for every partition whose buffer has room, from the broker that leads it (rule H7). A partition that can't be fetched waits
 * until metadata was asked for anew, and holds up no other.
 */
export class Fetcher {
  readonly #transport: ProtocolTransport;
  readonly #runtime: Runtime;
  readonly #cluster: ClusterView;
  readonly #observer: Observer;
  readonly #troubles: Troubles;
  readonly #options: FetcherOptions;
  readonly #partitions: ReadonlyMap<string, Partition>;
  readonly #alarm: Alarm;
  readonly #brokers = new Map<number, BrokerState>();
  /** Partitions that failed, and how often in a row. */
  readonly #strikes = new Map<Partition, number>();
  /** Of these it isn't known who leads them. */
  readonly #unsure = new Set<Partition>();
  /** By partition, also of those that were given up: a group takes away the partitions of a topic that is deleted. */
  readonly #topicIds = new Map<string, string>();
  /** Counts answers that had something. */
  #fills = 0;
  #isFindingLeaders = false;
  #isScheduled = false;
  #isClosed = false;

  constructor(
    transport: ProtocolTransport,
    runtime: Runtime,
    cluster: ClusterView,
    observer: Observer,
    troubles: Troubles,
    options: FetcherOptions,
    partitions: ReadonlyMap<string, Partition>,
  ) {
    this.#transport = transport;
    this.#runtime = runtime;
    this.#cluster = cluster;
    this.#observer = observer;
    this.#troubles = troubles;
    this.#options = options;
    this.#partitions = partitions;
    this.#alarm = new Alarm(runtime);
  }

  /** Something changed: partitions, their buffers, who leads them. Many changes of a turn are one look. */
  wake(): void {
    if (this.#isScheduled || this.#isClosed) return;
    this.#isScheduled = true;
    this.#runtime.endOfTurn(() => {
      this.#isScheduled = false;
      this.#look();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#alarm.ring();
  }

  /** A partition is fetched while it has less than that in memory, and asked for as much: so it never has more than twice that, and a batch. */
  get #halfShareBytes(): number {
    const shareBytes = Math.min(aheadBytesMax, this.#options.fetchAheadBytes / this.#partitions.size);
    return Math.max(1, Math.floor(shareBytes / 2));
  }

  #look(): void {
    if (this.#isClosed) return;
    for (const partition of this.#strikes.keys()) if (!this.#isHeld(partition)) this.#forget(partition);
    const roomBytes = this.#halfShareBytes;
    const wanting = new Map<number, Partition[]>();
    for (const partition of this.#partitions.values()) {
      this.#compareTopic(partition);
      if (partition.state !== 'running' || partition.isPaused || this.#unsure.has(partition)) continue;
      const leader = this.#cluster.leaderOf(partition);
      if (this.#isAsked(partition, leader) || partition.bufferedBytes >= roomBytes) continue;
      if (leader < 0) {
        this.#unsure.add(partition);
        continue;
      }
      const others = wanting.get(leader);
      if (others === undefined) wanting.set(leader, [partition]);
      else others.push(partition);
    }
    // The broker fills its answer in the order in which it was asked: who got something last comes last.
    for (const [brokerId, partitions] of wanting)
      this.#fetch(
        brokerId,
        partitions.toSorted((one, other) => one.filledAt - other.filledAt),
      );
    if (this.#unsure.size > 0) this.#findLeaders();
  }

  /** An answer of a broker that leads it no more needs not be waited for. */
  #isAsked({ askedBroker }: Partition, leader: number): boolean {
    return askedBroker !== null && (askedBroker === leader || leader < 0);
  }

  /** A topic that was made again under its name begins anew: in its log the old offsets are other messages. */
  #compareTopic(partition: Partition): void {
    const topicId = this.#cluster.topicIdOf(partition.topic);
    if (topicId === undefined || topicId === partition.topicId) return;
    const lastId = this.#topicIds.get(partition.name) ?? topicId;
    this.#topicIds.set(partition.name, topicId);
    // One that was just taken begins where the group says: another member may have read the new topic meanwhile.
    if (partition.topicId === undefined) partition.topicId = topicId;
    else partition.startOver(topicId);
    if (lastId === topicId) return;
    const { topic, partition: index } = partition;
    this.#observer.event({ type: 'topic-recreated', topic, partition: index });
  }

  async #fetch(brokerId: number, partitions: readonly Partition[]): Promise<void> {
    const { busyLanes, patience } = this.#brokerOf(brokerId);
    const lane = Array.from({ length: lanesPerBroker }, (_, index) => index).find((index) => !busyLanes.has(index));
    if (lane === undefined) return;
    busyLanes.add(lane);
    for (const partition of partitions) partition.askedBroker = brokerId;
    const asked = partitions.map((partition) => ({ partition, from: partition.fetchOffset }));
    const askedAtMs = this.#runtime.monotonicMs();
    const areIdsKnown = partitions.every(({ topicId }) => topicId !== undefined);
    const maxWaitMs = this.#isEverythingOf(brokerId, partitions) ? longPollMs : shortPollMs;
    const doubt = (): void => {
      this.#refresh();
      lateTimer = this.#runtime.schedule(lateAfterMs, doubt);
    };
    let lateTimer = this.#runtime.schedule(maxWaitMs + lateAfterMs, doubt);
    const isAwaited = ({ askedBroker }: Partition): boolean => askedBroker === brokerId;
    try {
      const { version, body } = await this.#transport.request(
        brokerId,
        fetch,
        this.#requestFor(partitions, maxWaitMs),
        {
          timeoutMs: maxWaitMs + patience.ms,
          connection: `fetch ${lane}`,
          versions: { min: 4, max: areIdsKnown ? newestVersion : lastVersionWithNames },
        },
      );
      patience.answered(this.#runtime.monotonicMs() - askedAtMs - maxWaitMs);
      const answers = new Map(
        body.responses.flatMap(({ topic, topicId, partitions: members }) =>
          members.map((answer) => [
            `${version > lastVersionWithNames ? topicId : topic} ${answer.partitionIndex}`,
            answer,
          ]),
        ),
      );
      for (const { partition, from } of asked) {
        const { topic, topicId, partition: index } = partition;
        const answer = answers.get(`${version > lastVersionWithNames ? topicId : topic} ${index}`);
        if (answer !== undefined && isAwaited(partition)) this.#take(partition, from, answer);
      }
    } catch (error) {
      patience.failed(this.#runtime.monotonicMs() - askedAtMs);
      for (const partition of partitions.filter(isAwaited)) this.#failed(partition, error);
    } finally {
      this.#runtime.cancel(lateTimer);
      busyLanes.delete(lane);
      for (const partition of partitions.filter(isAwaited)) partition.askedBroker = null;
      this.wake();
    }
  }

  #brokerOf(brokerId: number): BrokerState {
    const known = this.#brokers.get(brokerId);
    if (known !== undefined) return known;
    const broker: BrokerState = { busyLanes: new Set(), patience: new Patience() };
    this.#brokers.set(brokerId, broker);
    return broker;
  }

  /** Then nothing else could want that connection meanwhile, but what runs dry. */
  #isEverythingOf(brokerId: number, partitions: readonly Partition[]): boolean {
    let led = 0;
    for (const partition of this.#partitions.values()) if (this.#cluster.leaderOf(partition) === brokerId) led++;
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
        partitions: members.map(({ partition, fetchOffset }) => ({
          partition,
          fetchOffset: BigInt(fetchOffset),
          partitionMaxBytes,
        })),
      })),
    };
  }

  #take(partition: Partition, from: number, answer: FetchAnswer): void {
    // It was given up, or set elsewhere, while the request was on its way.
    if (partition.state !== 'running' || partition.fetchOffset !== from) return;
    const action = fetchActionFor(answer.errorCode);
    if (action === 'find-offset') {
      // What was fetched is handled first: it may be gone from the log.
      if (partition.handledTo >= from) partition.restart();
      else this.#postpone(partition);
      return;
    }
    if (action !== 'take') {
      const place = this.#cluster.faultOf(partition.topic);
      const reason = place ?? `The broker answered ${protocolErrorName(answer.errorCode)}.`;
      this.#failed(partition, new SendonceError(reason, { code: 'FETCH', retriable: true }));
      return;
    }
    if (this.#strikes.delete(partition)) this.#troubles.ended(fetchingPlaceOf(partition));
    const { highWatermark, lastStableOffset, logStartOffset, abortedTransactions, records } = answer;
    const isCommittedOnly = this.#options.isolation === 'read_committed' && lastStableOffset >= 0n;
    partition.readableTo = Number(isCommittedOnly ? lastStableOffset : highWatermark);
    partition.logStartOffset = Number(logStartOffset);
    if (records !== null && records.length > 0) partition.filledAt = ++this.#fills;
    for (const piece of records ?? []) {
      const bytes = Buffer.from(piece.buffer, piece.byteOffset, piece.byteLength);
      partition.add(splitBatches(bytes, abortedTransactions ?? []));
    }
  }

  #failed(partition: Partition, error: unknown): void {
    if (this.#isClosed || partition.state !== 'running') return;
    this.#postpone(partition);
    this.#troubles.failed(fetchingPlaceOf(partition), error, patienceMs);
  }

  /** It is asked for again after a pause, and after it was asked who leads it. */
  #postpone(partition: Partition): void {
    this.#strikes.set(partition, (this.#strikes.get(partition) ?? 0) + 1);
    this.#unsure.add(partition);
  }

  /** After a pause that grows with the failures, so that a partition without a leader costs next to nothing. */
  async #findLeaders(): Promise<void> {
    if (this.#isFindingLeaders) return;
    this.#isFindingLeaders = true;
    const strikes = Math.max(0, ...[...this.#unsure].map((partition) => this.#strikes.get(partition) ?? 0));
    await this.#alarm.wait(backoffMs(strikes, longestPauseMs, this.#runtime));
    // The broker that is asked may be frozen, too. Meanwhile the leaders that are known are tried again.
    if (!this.#isClosed) await within(lateAfterMs, this.#refresh(), this.#runtime);
    for (const partition of this.#unsure) {
      const isLed = this.#cluster.leaderOf(partition) >= 0;
      if (isLed || !this.#isHeld(partition)) this.#unsure.delete(partition);
      else this.#noLeader(partition);
    }
    this.#isFindingLeaders = false;
    this.wake();
  }

  async #refresh(): Promise<void> {
    try {
      await this.#cluster.refresh();
      this.#troubles.ended(clusterPlace);
    } catch (error) {
      if (!this.#isClosed) this.#troubles.failed(clusterPlace, error, patienceMs);
    }
  }

  #isHeld(partition: Partition): boolean {
    return this.#partitions.get(partition.name) === partition;
  }

  /** What fails with it is its next owner's concern. */
  #forget(partition: Partition): void {
    this.#strikes.delete(partition);
    this.#unsure.delete(partition);
    this.#troubles.forget(fetchingPlaceOf(partition));
  }

  #noLeader(partition: Partition): void {
    const reason = this.#cluster.faultOf(partition.topic) ?? `No broker leads ${partition.name}.`;
    this.#failed(partition, new SendonceError(reason, { code: 'NO_LEADER', retriable: true }));
  }
}
