import type { Leader } from '../cluster/cluster-view.ts';
import type { LeaderEpochs } from '../partition/leader-epochs.ts';
import type { MemoryAccount } from '../partition/memory-budget.ts';
import type { Partition } from '../partition/partition.ts';
import type { BrokerState } from './broker-state.ts';
import { admittedCount, type Candidate } from './fetch-plan.ts';
import type { PartitionResponse } from './fetch-request.ts';
import { splitBatches, withoutResponse } from './split-batches.ts';

/**
 * The upper limit when the guessed batch size is raised. A larger batch still arrives once its partition is the first in a request, because
 * the broker returns the first batch whatever its size.
 */
const largestGuessBytes = 1024 * 1024 + 1024;
const guessDecay = 0.9;
/**
 * A partition still counts as throttled for this long after its broker's throttle time has ended. Under a steady quota, its status then
 * does not flip between one throttled response and the next.
 */
const throttleLingersMs = 5_000;
/** A late response counts as still arriving for this long after its most recent bytes. */
const receivingMs = 5_000;
/** A broker counts as overdue for this long after a response was found to be late. That check repeats every second while it stays late. */
const overdueMs = 2_000;
/** A partition that takes longer to handle a response is limited by its handler, even if it then has to wait for the next one. */
const quickHandlingMs = 500;

/** A snapshot of a partition's fetch status, used to explain why the partition does not advance. */
export interface FetchFacts {
  /** Whether the partition cannot be fetched because the memory budget has no room for its next batch. */
  readonly isWaitingToFetch: boolean;
  readonly isThrottled: boolean;
  readonly isReceiving: boolean;
  /** The ID of the partition's broker if a fetch response from it is late, and otherwise `null`. */
  readonly overdueBroker: number | null;
  /** The ID of the broker to which a fetch for the partition is in flight, or `null` if there is none. */
  readonly inFlightBroker: number | null;
}

/** One partition's entry in a Fetch or OffsetForLeaderEpoch request, with the broker and position at the time that it was sent. */
export interface RequestEntry {
  readonly state: FetchState;
  readonly brokerId: number;
  /**
   * Each seek or restart creates a new `LeaderEpochs`, so comparing this reference shows whether the entry is outdated. The offset alone
   * does not: after a restart, the same offset may be a different position that has to be validated first.
   */
  readonly epochs: LeaderEpochs;
  readonly fetchOffset: number;
}

/** The fetcher's state for one assigned partition: which broker serves it, its request in flight, and estimates of its batch sizes. */
export class FetchState implements Candidate {
  readonly partition: Partition;
  readonly account: MemoryAccount;
  leader: Leader = { brokerId: -1, epoch: -1 };
  /** The follower that `leader` recommended (KIP-392). */
  replica: { readonly brokerId: number; readonly untilMs: number } | null = null;
  servedAt = 0;
  filledAtMs: number = Number.NEGATIVE_INFINITY;
  batchBytes = 0;
  /** Whether the memory pool that all partitions share has been exhausted for so long that waiting for free memory may not help. */
  isPoolStuck = false;
  readonly #topicSizes: Map<string, number>;
  /**
   * The broker that was last chosen for the partition. A late response from it also delays partitions that only wait for its connection.
   */
  #source: BrokerState | null = null;
  #throttledUntilMs = Number.NEGATIVE_INFINITY;
  #bytesPerOffset: number | undefined;
  #entry: RequestEntry | null = null;
  /**
   * The fetch offset at which a batch was last discarded on arrival for lack of memory, or -1. While the partition stays at this offset,
   * `batchBytes` is that batch's real size and not a guess.
   */
  #refusedAt = -1;
  /**
   * The partition's readable end offset when a fetch last returned nothing although records were expected, as after compaction. The
   * partition is taken to have no backlog until its end offset differs from this one.
   */
  #emptyTo = -1;

  /** `topicSizes` is shared by all partitions, and has each topic's most recent average of bytes per offset. */
  constructor(partition: Partition, topicSizes: Map<string, number>) {
    this.#topicSizes = topicSizes;
    this.partition = partition;
    this.account = partition.buffer.account;
  }

  get brokerId(): number {
    return this.replica?.brokerId ?? this.leader.brokerId;
  }

  /** Whether a request for the partition is in flight. A request to a former leader, or for the position before a seek, does not count. */
  get isInFlight(): boolean {
    const entry = this.#entry;
    if (entry === null || entry.epochs !== this.partition.fetching.epochs) return false;
    return entry.brokerId === this.brokerId || this.brokerId < 0;
  }

  get hasBacklog(): boolean {
    const { offset, ends } = this.partition.fetching;
    return ends.endOffset > offset && ends.endOffset !== this.#emptyTo;
  }

  get backlogBytes(): number | null {
    const { offset, ends } = this.partition.fetching;
    const bytesPerOffset = this.#bytesPerOffset ?? this.#topicSizes.get(this.partition.topic);
    return bytesPerOffset === undefined ? null : (ends.endOffset - offset) * bytesPerOffset;
  }

  get unreadBytes(): number {
    return this.partition.buffer.unreadBytes;
  }

  /** Whether the partition has quickly handled all the records that it got, and the broker has more. */
  isStarvedAt(nowMs: number): boolean {
    return (
      nowMs - this.filledAtMs <= quickHandlingMs && this.hasBacklog && this.unreadBytes === 0 && !this.partition.hasWork
    );
  }

  get mayProbe(): boolean {
    return this.isPoolStuck && !this.#isBatchSizeExact;
  }

  get #isBatchSizeExact(): boolean {
    return this.#refusedAt === this.partition.fetching.offset;
  }

  /**
   * Whether the position must be checked for log truncation before the next fetch (KIP-320). Only a new leader can have truncated the
   * log, and the check needs the epochs of both the leader and the position.
   */
  get needsValidation(): boolean {
    const { epoch } = this.leader;
    const { epochs, validatedBy } = this.partition.fetching;
    return epoch >= 0 && epochs.last >= 0 && epoch !== epochs.last && epoch !== validatedBy?.epoch;
  }

  /** Chooses the broker to fetch from, given the leader in the metadata. */
  route(known: Leader, nowMs: number): void {
    const { validatedBy } = this.partition.fetching;
    // Metadata may come from a lagging broker and name an earlier leader. Such metadata is ignored for as long as fetches from the newer
    // leader, `validatedBy`, succeed.
    const leader = validatedBy !== null && known.epoch >= 0 && known.epoch < validatedBy.epoch ? validatedBy : known;
    const isSame = leader.brokerId === this.leader.brokerId && leader.epoch === this.leader.epoch;
    this.leader = leader;
    if (this.replica === null) return;
    if (!isSame || this.needsValidation || (nowMs >= this.replica.untilMs && !this.isInFlight)) this.replica = null;
  }

  routedTo(broker: BrokerState): void {
    this.#source = broker;
    this.#throttledUntilMs = broker.throttledUntilMs + throttleLingersMs;
  }

  factsAt(nowMs: number): Omit<FetchFacts, 'isWaitingToFetch'> {
    const source = this.#source;
    return {
      isThrottled: this.#throttledUntilMs > nowMs,
      isReceiving: source !== null && nowMs - source.receivingAtMs < receivingMs,
      overdueBroker: source !== null && nowMs - source.overdueAtMs < overdueMs ? source.brokerId : null,
      inFlightBroker: this.#entry?.brokerId ?? null,
    };
  }

  begin(): RequestEntry {
    const { epochs, offset: fetchOffset } = this.partition.fetching;
    this.#entry = { state: this, brokerId: this.brokerId, epochs, fetchOffset };
    return this.#entry;
  }

  /**
   * Whether the response for `entry` still applies. It does not if the partition was revoked, moved or requested from another broker
   * since.
   */
  awaits(entry: RequestEntry): boolean {
    const { state, fetching } = this.partition;
    return (
      this.#entry === entry &&
      state === 'running' &&
      fetching.epochs === entry.epochs &&
      fetching.offset === entry.fetchOffset
    );
  }

  end(entry: RequestEntry): void {
    if (this.#entry === entry) this.#entry = null;
  }

  /** Buffers as many of the response's batches as the memory budget allows. Returns whether the response had any complete batch. */
  take({ records, abortedTransactions }: PartitionResponse, reservedBytes: number): boolean {
    const { partition } = this;
    const batches = (records ?? []).flatMap((piece) => splitBatches(piece, abortedTransactions ?? []));
    if (batches.length === 0) return false;
    const sizes = batches.map(({ bytes }) => bytes.length);
    const count = admittedCount(sizes, this.account, reservedBytes, partition.buffer.budget);
    partition.fetching.add(withoutResponse(batches.slice(0, count)));
    this.#emptyTo = -1;
    const offsets = Math.max(1, batches.at(-1)!.nextOffset - batches[0]!.baseOffset);
    this.#bytesPerOffset = sizes.reduce((sum, bytes) => sum + bytes) / offsets;
    this.#topicSizes.set(partition.topic, this.#bytesPerOffset);
    this.#refusedAt = count === 0 ? partition.fetching.offset : -1;
    this.batchBytes =
      count === 0
        ? sizes[0]!
        : sizes.reduce((one, other) => Math.max(one, other), Math.floor(guessDecay * this.batchBytes));
    return true;
  }

  /**
   * Raises the guessed batch size after a response had records for other partitions but none for this one, although it has a backlog.
   * That suggests that its next batch is larger than `maxBytes`.
   */
  passedOver(maxBytes: number): void {
    if (!this.#isBatchSizeExact) this.batchBytes = Math.max(this.batchBytes, Math.min(largestGuessBytes, 2 * maxBytes));
  }

  /** Records that the broker returned no records for any partition of the request, so this partition has no backlog after all. */
  foundEmpty(): void {
    this.#emptyTo = this.partition.fetching.ends.endOffset;
  }
}
