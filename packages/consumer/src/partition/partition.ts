import { type Runtime, SendonceError } from '@sendonce/producer-core/transport';
import type { Leader } from '../cluster/cluster-view.ts';
import type { Incarnation } from '../cluster/incarnations.ts';
import type { GroupMetadata } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { Alarm } from '../time/alarm.ts';
import { BatchBuffer } from './batch-buffer.ts';
import { encodeMetadata } from './commit-metadata.ts';
import type { FetchedBatch } from './fetched-batch.ts';
import { LeaderEpochs, type Position } from './leader-epochs.ts';
import type { MemoryBudget } from './memory-budget.ts';
import type { Reading } from './reading.ts';
import { untilDueMs } from './until-due.ts';

/**
 * - `starting`: the start offset is not known yet.
 * - `running`: messages are fetched and handled.
 * - `ending`: being revoked; running handlers may finish, and no new ones start.
 * - `gone`: revoked or lost; nothing more may be committed.
 */
export type PartitionState = 'starting' | 'running' | 'ending' | 'gone';

/** Times are on the monotonic clock. */
export interface FetchSource {
  readonly brokerId: number;
  /** When bytes of a late response last arrived: a slow link is not a stall. */
  readonly receivingAtMs: number;
  /** When a response was last found to be late, which is checked every second. */
  readonly overdueAtMs: number;
}

export interface RunningTransaction {
  /** `queued`: it waits for a producer. `open`: its handler runs. */
  phase: 'queued' | 'beginning' | 'open' | 'ending';
  /** Why the producer cannot write its pending records. */
  readonly producerError: () => string | undefined;
}

const transitions: Readonly<Record<PartitionState, readonly PartitionState[]>> = {
  starting: ['running', 'ending', 'gone'],
  running: ['starting', 'ending', 'gone'],
  ending: ['gone'],
  gone: [],
};

/**
 * An assigned partition, with its fetch, handled and committed positions. Offsets are numbers
 * internally, since 2^53 is enough.
 */
export class Partition implements TopicPartition {
  readonly topic: string;
  readonly partition: number;
  readonly name: string;
  /** The topic that its offsets belong to. Set once, as soon as it is known: a recreated topic gets another `Partition`. */
  incarnation: Incarnation | undefined;
  /** When a fetch or metadata last showed that its topic still exists, on the monotonic clock. */
  confirmedAtMs = Number.NEGATIVE_INFINITY;
  /** Wakes its worker. */
  readonly alarm: Alarm;
  readonly buffer: BatchBuffer;
  readonly #runtime: Runtime;
  readonly #onChange: () => void;
  readonly #end = new AbortController();
  #group: GroupMetadata;
  #state: PartitionState = 'starting';
  #isPaused = false;
  #isHeld = false;
  /** The fetch offset from which the unopened batches came. */
  #bufferedFrom = -1;
  /** When the first of the evicted batches of a retry topic is due, on the wall clock. */
  #evictedUntilMs: number | null = null;
  #changes = 0;
  #interruptions = 0;
  #readTo = -1;
  #awaitsAssignment = false;
  #committedTo = -1;
  #isRenewalDue = false;
  #renewsIfRevoked = false;
  #fetchOffset = -1;
  #handledTo = -1;
  #delayMs = 0;
  #triesBefore = 0;
  #lastHandled: ConsumerMessage | null = null;
  /** The handler is processing its messages. */
  isBusy = false;
  /** Whether a handler has started on any message from `handledTo` on, which reading them again would repeat. */
  hasStartedMessages = (): boolean => this.isBusy;
  /** Set by its worker: gives back the records that it has not started, if it makes no progress. */
  evictIfStalled = (_nowMs: number): void => {};
  /** Set by its worker: advances past the messages that a running `handleBatch` has marked as done. */
  countMarked = (): void => {};
  /** It is not fetched, because its worker cannot take more records. */
  isSuspended = true;
  /** False while a handler from an earlier assignment keeps its worker from starting. */
  hasWorker = false;
  /** Its handler calls that have, and that wait for, a slot of `maxConcurrentHandlers`. */
  slotsHeld = 0;
  slotsAwaited = 0;
  /** With `dedup`: the running calls of the deduplicator, and of the handler within those. */
  dedupCalls = 0;
  handlerCalls = 0;
  /**
   * Whether the application commits its offsets in transactions; `null` until a message has been
   * handled.
   */
  isInTransactions: boolean | null = null;
  /**
   * False with `concurrency`, where a finished message does not imply that earlier ones have
   * finished.
   */
  isInOrder = true;
  /** The transaction that the consumer runs for its messages. */
  transaction: RunningTransaction | null = null;
  /** The consumer's own commit for it is in flight. */
  isCommitting = false;
  /** The broker to which a fetch for it is in flight. */
  inFlightBroker: number | null = null;
  /** The high watermark or last stable offset from the last fetch; -1 if unknown. */
  readableTo = -1;
  /** As last seen; -1 if unknown. The last stable offset is lower while a transaction is open. */
  highWatermark = -1;
  lastStableOffset = -1;
  /** Until when, on the monotonic clock, its broker withholds fetches because of a quota. */
  throttledUntilMs = Number.NEGATIVE_INFINITY;
  /** The memory budget has no room for its next batch. */
  isWaitingToFetch = false;
  /** The broker that it is fetched from. A late response there also holds up partitions that wait for its connection. */
  source: FetchSource | null = null;
  logStartOffset = -1;
  /** Set if a deduplicator stores offsets. Each start and seek creates a new one. */
  reading: Reading | null = null;
  /** How many partitions its topic had when the group started on it. Every commit passes it on. */
  initialCount: number | null = null;
  epochs = new LeaderEpochs(-1);
  /** The leader whose log is known to contain the fetch position. Fetches name its epoch, so that no later leader serves them. */
  validatedBy: Leader | null = null;
  /** While it is starting: from where the leader's log differs from what was consumed. */
  truncatedAt: Position | null = null;

  /** `onChange` wakes the start-offset lookup, the fetcher and the committer. */
  constructor(
    { topic, partition }: TopicPartition,
    group: GroupMetadata,
    runtime: Runtime,
    budget: MemoryBudget,
    onChange: () => void,
  ) {
    this.topic = topic;
    this.partition = partition;
    this.name = nameOf(this);
    this.#group = group;
    this.alarm = new Alarm(runtime);
    this.buffer = new BatchBuffer(budget, () => this.alarm.ring());
    this.#runtime = runtime;
    this.#onChange = onChange;
  }

  get state(): PartitionState {
    return this.#state;
  }

  /**
   * The owner's identity as last confirmed. A lost partition keeps the old one, so that commits
   * with it are fenced.
   */
  get group(): GroupMetadata {
    const offsetMetadata = encodeMetadata({ reading: null, initialCount: this.initialCount, topicTag: this.topicTag });
    return offsetMetadata === '' ? this.#group : { ...this.#group, offsetMetadata };
  }

  set group(group: GroupMetadata) {
    this.#group = group;
  }

  /** `undefined` if the cluster has no topic IDs. */
  get topicId(): string | undefined {
    return this.incarnation?.topicId;
  }

  get topicTag(): string | null {
    return this.incarnation?.tag ?? null;
  }

  /** The last known committed offset; -1 if none. */
  get committedTo(): number {
    return this.#committedTo;
  }

  set committedTo(offset: number) {
    this.#committedTo = offset;
    this.#isRenewalDue = false;
  }

  /** Aborted when the partition is revoked. */
  get signal(): AbortSignal {
    return this.#end.signal;
  }

  /** Paused by the application, or held because its ownership is in doubt. */
  get isPaused(): boolean {
    return this.#isPaused || this.#isHeld;
  }

  get isPausedByUser(): boolean {
    return this.#isPaused;
  }

  /** Incremented whenever the worker must recheck the state before the next message. */
  get changes(): number {
    return this.#changes;
  }

  /** Incremented by each seek and revocation, which invalidate the messages already read. */
  get interruptions(): number {
    return this.#interruptions;
  }

  /** It does not start until the group has assigned it. */
  get awaitsAssignment(): boolean {
    return this.#awaitsAssignment;
  }

  /**
   * Whether messages read at this `interruptions` count may still advance the position: yes during
   * a revocation, but not after a seek.
   */
  isCountedBy(interruptions: number): boolean {
    return this.#interruptions === interruptions + (this.#state === 'ending' ? 1 : 0);
  }

  get isWorkedOn(): boolean {
    return this.#state === 'starting' || this.#state === 'running';
  }

  /** It has messages in progress, or ready to be handled. */
  get hasWork(): boolean {
    if (this.#state === 'starting') return false;
    return this.#readTo > this.handledTo || (this.bufferedBytes > 0 && !this.isWaiting);
  }

  get bufferedBytes(): number {
    return this.buffer.unreadBytes;
  }

  /** Its records cannot be fetched or decoded until other partitions free some of the memory budget. */
  get isWaitingForMemory(): boolean {
    return this.isWaitingToFetch || this.buffer.budget.isWaitingToDecompress(this.buffer.account);
  }

  /** Earlier offsets have been decoded, or precede the start position. */
  get readTo(): number {
    return this.#readTo;
  }

  /** The offset of the next fetch. */
  get fetchOffset(): number {
    return this.#fetchOffset;
  }

  /** The committable offset: every message before it has an outcome (rule H2). */
  get handledTo(): number {
    if (this.#lastHandled !== null) this.handled(Number(this.#lastHandled.offset) + 1);
    return this.#handledTo;
  }

  /**
   * Whether there is an offset to commit. The start position counts: a member that starts at the
   * log end and crashes before its first message would otherwise restart at a later end. False
   * while a transaction may commit more, since an older offset written after it would rewind the
   * group.
   */
  get isDirty(): boolean {
    return (
      this.isCommittable &&
      (this.handledTo !== this.committedTo || (this.#isRenewalDue && (this.isWorkedOn || this.#renewsIfRevoked)))
    );
  }

  get isCommittable(): boolean {
    if (this.#state === 'gone' || (this.isBusy && this.isInTransactions)) return false;
    // -1 means that the position has to be read from the group. Committing it would erase the
    // group's offset.
    return this.handledTo >= 0;
  }

  /**
   * Forces another commit: a transaction from before a seek may have committed its own offset
   * since.
   */
  commitAgain(): void {
    if (this.#state === 'gone') return;
    this.committedTo = -1;
    this.#onChange();
  }

  /** Has the offset committed again although it has not changed. A revocation waits for that only with `evenIfRevoked`. */
  renewCommit(evenIfRevoked = false): void {
    this.#renewsIfRevoked = evenIfRevoked;
    this.#isRenewalDue = true;
  }

  /**
   * Whether messages must wait for an in-flight commit, which could overwrite their transaction's
   * offset.
   */
  get isHeldByCommit(): boolean {
    return this.isCommitting && this.isInTransactions !== false;
  }

  // ---- Lifecycle

  /** Starts or resumes at `offset`. */
  startAt(offset: number, leaderEpoch: number): void {
    this.#become('running');
    this.epochs = new LeaderEpochs(leaderEpoch);
    this.validatedBy = null;
    this.truncatedAt = null;
    this.#readTo = offset;
    this.#fetchOffset = offset;
    this.handled(offset);
    this.#interrupt();
  }

  /** Discards buffered records and waits for a new start offset. */
  restart(): void {
    if (this.#state === 'starting') return;
    this.#become('starting');
    this.#interrupt();
  }

  /** Takes the place of `old`, whose topic was deleted. */
  succeed(old: Partition, incarnation: Incarnation, awaitsAssignment: boolean): void {
    this.incarnation = incarnation;
    this.#group = old.#group;
    this.#isPaused = old.#isPaused;
    this.#isHeld = old.#isHeld;
    this.#awaitsAssignment = awaitsAssignment || old.#awaitsAssignment;
  }

  confirmAssignment(): void {
    if (!this.#awaitsAssignment) return;
    this.#awaitsAssignment = false;
    this.#change();
  }

  /**
   * After a transaction with an unknown outcome, the position is read from the group's committed
   * offset (by the next owner, if the partition is being revoked).
   */
  resetToCommitted(): void {
    this.handled(-1);
    if (this.#state === 'running') this.restart();
  }

  pause(): void {
    this.#isPaused = true;
    this.#change();
  }

  resume(): void {
    this.#isPaused = false;
    this.#change();
  }

  /**
   * The partition may have been reassigned: no new message starts until the coordinator confirms
   * the membership.
   */
  hold(): void {
    this.#isHeld = true;
    this.#change();
  }

  releaseHold(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    this.#change();
  }

  /** Begins the revocation and signals running handlers. */
  end(): void {
    if (!this.isWorkedOn) return;
    this.#become('ending');
    this.#interrupt();
    this.#end.abort(new SendonceError(`Partition ${this.name} was revoked.`, { code: 'PARTITION_REVOKED' }));
  }

  /** Completes the revocation: nothing more is committed. */
  leave(): void {
    this.end();
    if (this.#state === 'ending') this.#become('gone');
    this.buffer.budget.close(this.buffer.account);
  }

  // ---- Messages

  /** Buffers batches fetched from `fetchOffset`. The caller wakes the worker. */
  add(batches: readonly FetchedBatch[]): void {
    if (this.buffer.next === undefined) this.#bufferedFrom = this.#fetchOffset;
    this.#evictedUntilMs = null;
    this.buffer.add(batches);
    for (const batch of batches) {
      this.#fetchOffset = batch.nextOffset;
      this.epochs.add(batch.baseOffset, batch.leaderEpoch);
    }
  }

  /**
   * Marks it as a retry topic's partition: its messages have had `triesBefore` attempts, and are
   * due `delayMs` after they were written.
   */
  delay(delayMs: number, triesBefore: number): void {
    this.#delayMs = delayMs;
    this.#triesBefore = triesBefore;
  }

  /** The attempts that each of its messages had before it reached this topic. */
  get triesBefore(): number {
    return this.#triesBefore;
  }

  /** The time until its next batch is due; infinite if it is paused or has none. */
  get dueInMs(): number {
    const batch = this.buffer.next;
    if (this.isPaused) return Number.POSITIVE_INFINITY;
    if (batch === undefined) return this.evictedForMs || Number.POSITIVE_INFINITY;
    return this.#delayMs === 0 ? 0 : untilDueMs(batch, this.#delayMs, this.#runtime.wallClockMs());
  }

  get isWaiting(): boolean {
    const { dueInMs } = this;
    return !this.isBusy && dueInMs > 0 && dueInMs < Number.POSITIVE_INFINITY;
  }

  /** The next batch, if one is due. */
  get next(): FetchedBatch | undefined {
    return this.dueInMs > 0 ? undefined : this.buffer.next;
  }

  /** Removes `next` from the buffer. Its memory stays counted until its messages are handled. */
  dropNext(decompressedBytes: number): void {
    this.#bufferedFrom = this.buffer.next!.nextOffset;
    this.buffer.shift(decompressedBytes);
  }

  /** Gives back borrowed memory if it is paused, stalled or its records are not due. They are fetched again when needed. */
  evictIfIdle(nowMs: number): void {
    const { account, budget, next } = this.buffer;
    if (Math.max(account.fetchedBytes, account.decompressedBytes) <= budget.shareBytes) return;
    const { dueInMs, handledTo } = this;
    if (this.#state !== 'running' || handledTo >= this.#fetchOffset) return;
    if (this.isPaused && !this.hasStartedMessages()) {
      this.refetch(handledTo);
      this.#readTo = handledTo;
      // Its worker lets go of a partly handled batch.
      this.#interrupt();
    } else if (!this.isPaused && next !== undefined && dueInMs > 0 && handledTo >= this.#bufferedFrom) {
      this.refetch(this.#bufferedFrom);
      this.#evictedUntilMs = this.#runtime.wallClockMs() + dueInMs;
    } else if (!budget.isWaitingToDecompress(account)) this.evictIfStalled(nowMs);
  }

  /** The time until its evicted records are due, before which it is not fetched; 0 if there are none. */
  get evictedForMs(): number {
    return this.#evictedUntilMs === null ? 0 : Math.max(0, this.#evictedUntilMs - this.#runtime.wallClockMs());
  }

  /** Records that the messages before `offset` have been decoded. */
  read(offset: number): void {
    this.#readTo = offset;
  }

  /** Fetches an unreadable batch again, since it may have been corrupted in transit. */
  refetch(offset: number): void {
    this.#forget();
    this.#fetchOffset = offset;
    this.epochs.dropFrom(offset);
  }

  /** Records that every message before `offset` has an outcome. */
  handled(offset: number): void {
    this.#handledTo = offset;
    this.#lastHandled = null;
    this.buffer.release(offset);
  }

  /**
   * Like {@link handled}, for the per-message path: the offset is converted only when it is read.
   */
  handledMessage(message: ConsumerMessage): void {
    this.#lastHandled = message;
  }

  #forget(): void {
    this.buffer.clear();
    this.#evictedUntilMs = null;
  }

  #interrupt(): void {
    this.#forget();
    this.#interruptions++;
    this.#change();
  }

  #change(): void {
    this.#changes++;
    this.confirmedAtMs = Number.NEGATIVE_INFINITY;
    // A paused partition must not keep its turn. Its worker queues again if it still needs to.
    if (this.isPaused) this.buffer.budget.stopWaiting(this.buffer.account);
    this.alarm.ring();
    this.#onChange();
  }

  #become(next: PartitionState): void {
    if (!transitions[this.#state].includes(next))
      throw new Error(`Invalid state transition of ${this.name} from ${this.#state} to ${next}.`);
    this.#state = next;
  }
}
