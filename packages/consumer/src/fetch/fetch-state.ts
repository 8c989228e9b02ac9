import type { Leader } from '../cluster/cluster-view.ts';
import type { LeaderEpochs } from '../partition/leader-epochs.ts';
import type { MemoryAccount } from '../partition/memory-budget.ts';
import type { Partition } from '../partition/partition.ts';
import type { BrokerState } from './broker-state.ts';
import { admittedCount, type Candidate } from './fetch-plan.ts';
import type { PartitionResponse } from './fetch-request.ts';
import { splitBatches, withoutResponse } from './split-batches.ts';

/** A batch that is larger still arrives when its partition is first in a request. */
const largestGuessBytes = 1024 * 1024 + 1024;
const guessDecay = 0.9;
/** Under a steady quota, requests succeed between throttle times. The partitions count as throttled throughout. */
const throttleLingersMs = 5_000;
/** A response counts as arriving for so long after its latest bytes. */
const receivingMs = 5_000;
/** A response that is still late is noted every second. */
const overdueMs = 2_000;

/** What the fetcher knows about a partition at one moment. */
export interface FetchFacts {
  /** The memory budget has no room for its next batch. */
  readonly isWaitingToFetch: boolean;
  readonly isThrottled: boolean;
  readonly isReceiving: boolean;
  /** Its broker, if a fetch response from it is late. */
  readonly overdueBroker: number | null;
  /** The broker to which a fetch is in flight. */
  readonly inFlightBroker: number | null;
}

/** A partition's part in a request. */
export interface Attempt {
  readonly state: FetchState;
  readonly brokerId: number;
  /** Identifies the position: after a restart the same offset may be another one, which has to be validated first. */
  readonly epochs: LeaderEpochs;
  readonly fetchOffset: number;
}

/** What the fetcher knows about one assigned partition. */
export class FetchState implements Candidate {
  readonly partition: Partition;
  readonly account: MemoryAccount;
  leader: Leader = { brokerId: -1, epoch: -1 };
  /** The follower that `leader` recommended (KIP-392). */
  replica: { readonly brokerId: number; readonly untilMs: number } | null = null;
  servedAt = 0;
  batchBytes = 0;
  /** The memory pool has been exhausted for a while, so waiting for it may not help. */
  isPoolStuck = false;
  readonly #topicSizes: Map<string, number>;
  /** The broker that it was last routed to. A late response there also holds up partitions that wait for its connection. */
  #source: BrokerState | null = null;
  #throttledUntilMs = Number.NEGATIVE_INFINITY;
  #bytesPerOffset: number | undefined;
  #attempt: Attempt | null = null;
  /** The offset of a batch of `batchBytes` that arrived when there was no memory for it. */
  #refusedAt = -1;
  /** The readable end up to which the broker had nothing to return, as after compaction. */
  #emptyTo = -1;

  /** `topicSizes`, shared by all partitions, has the last bytes per offset of each topic. */
  constructor(partition: Partition, topicSizes: Map<string, number>) {
    this.#topicSizes = topicSizes;
    this.partition = partition;
    this.account = partition.buffer.account;
  }

  get brokerId(): number {
    return this.replica?.brokerId ?? this.leader.brokerId;
  }

  /** A pending fetch from a former leader, or for a former position, is not waited for. */
  get isInFlight(): boolean {
    const attempt = this.#attempt;
    if (attempt === null || attempt.epochs !== this.partition.fetching.epochs) return false;
    return attempt.brokerId === this.brokerId || this.brokerId < 0;
  }

  get hasBacklog(): boolean {
    const { offset, ends } = this.partition.fetching;
    return ends.readableTo > offset && ends.readableTo !== this.#emptyTo;
  }

  get backlogBytes(): number | null {
    const { offset, ends } = this.partition.fetching;
    const bytesPerOffset = this.#bytesPerOffset ?? this.#topicSizes.get(this.partition.topic);
    return bytesPerOffset === undefined ? null : (ends.readableTo - offset) * bytesPerOffset;
  }

  get unreadBytes(): number {
    return this.partition.buffer.unreadBytes;
  }

  get mayProbe(): boolean {
    return this.isPoolStuck && !this.#isBatchSizeExact;
  }

  get #isBatchSizeExact(): boolean {
    return this.#refusedAt === this.partition.fetching.offset;
  }

  /** Only another leader can have truncated the log, and only known epochs can show it (KIP-320). */
  get needsValidation(): boolean {
    const { epoch } = this.leader;
    const { epochs, validatedBy } = this.partition.fetching;
    return epoch >= 0 && epochs.last >= 0 && epoch !== epochs.last && epoch !== validatedBy?.epoch;
  }

  /** Chooses the broker to fetch from, given the leader in the metadata. */
  route(known: Leader, nowMs: number): void {
    const { validatedBy } = this.partition.fetching;
    // Metadata from a broker that lags behind does not replace a newer leader while fetches from it succeed.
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
      inFlightBroker: this.#attempt?.brokerId ?? null,
    };
  }

  begin(): Attempt {
    const { epochs, offset: fetchOffset } = this.partition.fetching;
    this.#attempt = { state: this, brokerId: this.brokerId, epochs, fetchOffset };
    return this.#attempt;
  }

  /** False if it was revoked, moved by a seek or sent to another broker meanwhile. */
  awaits(attempt: Attempt): boolean {
    const { state, fetching } = this.partition;
    return (
      this.#attempt === attempt &&
      state === 'running' &&
      fetching.epochs === attempt.epochs &&
      fetching.offset === attempt.fetchOffset
    );
  }

  end(attempt: Attempt): void {
    if (this.#attempt === attempt) this.#attempt = null;
  }

  /** Buffers as many of the response's batches as the budget allows. Returns whether it had any. */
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

  /** Other partitions got records and this one none, although it has some: its next batch is larger than `maxBytes`. */
  passedOver(maxBytes: number): void {
    if (!this.#isBatchSizeExact) this.batchBytes = Math.max(this.batchBytes, Math.min(largestGuessBytes, 2 * maxBytes));
  }

  /** No partition of the request got records. */
  foundEmpty(): void {
    this.#emptyTo = this.partition.fetching.ends.readableTo;
  }
}
