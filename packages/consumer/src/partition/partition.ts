import { type Runtime, SendonceError } from '@sendonce/kafka-protocol/common';
import type { Incarnation } from '../cluster/incarnations.ts';
import type { GroupMetadata } from '../model/handler.ts';
import type { RetryTopic } from '../model/retry-topic.ts';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { Condition } from '../time/condition.ts';
import { BatchBuffer } from './batch-buffer.ts';
import { encodeMetadata } from './commit-metadata.ts';
import { CommitState } from './commit-state.ts';
import { type FetchedBatch, untilDueMs } from './fetched-batch.ts';
import { FetchingState } from './fetching-state.ts';
import { HandlingState } from './handling-state.ts';
import type { Position } from './leader-epochs.ts';
import type { MemoryBudget } from './memory-budget.ts';
import { Pass } from './pass.ts';

/**
 * - `starting`: the start offset is not known yet.
 * - `running`: messages are fetched and handled.
 * - `ending`: being revoked; running handlers may finish, and no new ones start.
 * - `gone`: revoked or lost; nothing more may be committed.
 */
export type PartitionState = 'starting' | 'running' | 'ending' | 'gone';

const transitions: Readonly<Record<PartitionState, readonly PartitionState[]>> = {
  starting: ['running', 'ending', 'gone'],
  running: ['starting', 'ending', 'gone'],
  ending: ['gone'],
  gone: [],
};

/** How long evidence that a topic is still the same one counts. */
const confirmedForMs = 1_000;

interface Dependencies {
  readonly delays: readonly RetryTopic[];
  readonly runtime: Runtime;
  readonly budget: MemoryBudget;
  /** Wakes the start-offset lookup, the fetcher and the committer. */
  readonly onChange: () => void;
}

/**
 * An assigned partition: its life cycle, and the transitions that concern more than one of fetching, handling and committing. Offsets are
 * numbers internally, since 2^53 is enough.
 */
export class Partition implements TopicPartition {
  readonly topic: string;
  readonly partition: number;
  readonly name: string;
  /** In a retry topic, the attempts that each message had before it got there; otherwise 0. */
  readonly triesBefore: number;
  readonly buffer: BatchBuffer;
  readonly fetching: FetchingState;
  readonly handling: HandlingState;
  readonly commits: CommitState = new CommitState(this);
  /** In a retry topic, how long after it was written a message is due. */
  readonly #delayMs: number;
  readonly #deps: Dependencies;
  readonly #changed: Condition;
  readonly #revocation = new AbortController();
  readonly #abandonment = new AbortController();
  #group: GroupMetadata;
  #incarnation: Incarnation | undefined;
  #topicConfirmedAtMs = Number.NEGATIVE_INFINITY;
  #state: PartitionState = 'starting';
  #pass = new Pass();
  /** The pass that the revocation interrupted. */
  #draining: Pass | null = null;
  #changes = 0;
  #isPaused = false;
  #isHeld = false;
  #awaitsAssignment = false;

  constructor({ topic, partition }: TopicPartition, group: GroupMetadata, deps: Dependencies) {
    this.topic = topic;
    this.partition = partition;
    this.name = nameOf(this);
    this.triesBefore = deps.delays.findIndex((each) => each.topic === topic) + 1;
    this.#delayMs = deps.delays[this.triesBefore - 1]?.afterMs ?? 0;
    this.#deps = deps;
    this.#group = group;
    this.#changed = new Condition(deps.runtime);
    this.buffer = new BatchBuffer(deps.budget, () => this.wake());
    this.fetching = new FetchingState(this.buffer, deps.runtime);
    this.handling = new HandlingState(this.buffer);
  }

  get state(): PartitionState {
    return this.#state;
  }

  get isActive(): boolean {
    return this.#state === 'starting' || this.#state === 'running';
  }

  /** Take it before reading messages, and check it after each wait. */
  get pass(): Pass {
    return this.#pass;
  }

  /** Incremented whenever the worker must recheck the state before the next message. */
  get changes(): number {
    return this.#changes;
  }

  /** Aborted when the partition is revoked. */
  get signal(): AbortSignal {
    return this.#revocation.signal;
  }

  /** Aborted when its handlers are no longer waited for: the drain time is over, or the partition is lost. */
  get abandoned(): AbortSignal {
    return this.#abandonment.signal;
  }

  /** Paused by the application, or held because its ownership is in doubt. */
  get isPaused(): boolean {
    return this.#isPaused || this.#isHeld;
  }

  get isPausedByUser(): boolean {
    return this.#isPaused;
  }

  /** It does not start until the group has assigned it. */
  get awaitsAssignment(): boolean {
    return this.#awaitsAssignment;
  }

  /** Resolves at the next change or {@link wake}, or after `longestMs`. */
  wait(longestMs?: number): Promise<void> {
    return this.#changed.wait(longestMs);
  }

  wake(): void {
    this.#changed.notify();
  }

  // ---- Identity

  /** The owner's identity as last confirmed. A lost partition keeps the old one, so that commits with it are fenced. */
  get group(): GroupMetadata {
    const { initialCount } = this.commits;
    const offsetMetadata = encodeMetadata({ reading: null, initialCount, topicTag: this.topicTag });
    return offsetMetadata === '' ? this.#group : { ...this.#group, offsetMetadata };
  }

  /** The topic that its offsets belong to. */
  get incarnation(): Incarnation | undefined {
    return this.#incarnation;
  }

  /** `undefined` if the cluster has no topic IDs. */
  get topicId(): string | undefined {
    return this.#incarnation?.topicId;
  }

  get topicTag(): string | null {
    return this.#incarnation?.tag ?? null;
  }

  confirmOwner(group: GroupMetadata): void {
    this.#group = group;
  }

  /** Takes effect only once: a recreated topic gets another `Partition`. */
  bindTo(incarnation: Incarnation | undefined): void {
    this.#incarnation ??= incarnation;
  }

  /** A fetch or metadata has shown that its topic still exists. */
  confirmTopic(atMs: number): void {
    this.#topicConfirmedAtMs = atMs;
  }

  unconfirmTopic(): void {
    this.#topicConfirmedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Whether its topic may have been recreated unnoticed by `atMs`. That matters to requests that name the topic instead of its ID. */
  isTopicUnconfirmed(atMs: number): boolean {
    return atMs - this.#topicConfirmedAtMs > confirmedForMs;
  }

  /** Replaces `old`, whose topic was deleted. */
  succeed(old: Partition, incarnation: Incarnation, awaitsAssignment: boolean): void {
    this.#incarnation = incarnation;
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

  // ---- Life cycle

  startAt(position: Position): void {
    this.#become('running');
    this.fetching.startAt(position);
    this.handling.read(position.offset);
    this.handling.handled(position.offset);
    this.#interrupt();
  }

  /** Discards buffered records and waits for a new start offset. */
  restart(): void {
    if (this.#state === 'starting') return;
    this.#become('starting');
    this.#interrupt();
  }

  /** After a transaction with an unknown outcome, the position is read from the group (by the next owner, if it is being revoked). */
  resetToCommitted(): void {
    this.handling.handled(-1);
    if (this.#state === 'running') this.restart();
  }

  /** Forces another commit: a transaction from before a seek may have committed its own offset since. */
  commitAgain(): void {
    if (this.#state === 'gone') return;
    this.commits.invalidate();
    this.#deps.onChange();
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#change();
  }

  /** The partition may have been reassigned: no new message starts until the coordinator confirms the membership. */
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
  end(isShutdown = false): void {
    if (!this.isActive) return;
    this.#become('ending');
    this.#draining = this.#pass;
    this.#interrupt();
    this.#revocation.abort(new SendonceError(`${this.#revoked(isShutdown)}.`, { code: 'PARTITION_REVOKED' }));
  }

  abandon(isShutdown = false): void {
    const message = `${this.#revoked(isShutdown)}, and its handlers are no longer waited for.`;
    if (!this.abandoned.aborted) this.#abandonment.abort(new SendonceError(message, { code: 'PARTITION_REVOKED' }));
  }

  #revoked(isShutdown: boolean): string {
    return `Partition ${this.name} was revoked${isShutdown ? " for the consumer's shutdown" : ''}`;
  }

  /** Completes the revocation: nothing more is committed. */
  leave(): void {
    this.end();
    this.abandon();
    if (this.#state === 'ending') this.#become('gone');
    this.#draining?.cancel();
    this.buffer.budget.close(this.buffer.account);
  }

  // ---- Buffered records

  /** It has messages in progress, or ready to be handled. */
  get hasWork(): boolean {
    if (this.#state === 'starting') return false;
    return this.handling.readTo > this.handling.handledTo || (this.buffer.unreadBytes > 0 && !this.isWaiting);
  }

  /** The time until its next batch is due; infinite if it is paused or has none. */
  get dueInMs(): number {
    const batch = this.buffer.next;
    if (this.isPaused) return Number.POSITIVE_INFINITY;
    if (batch === undefined) return this.fetching.evictedForMs || Number.POSITIVE_INFINITY;
    return this.#delayMs === 0 ? 0 : untilDueMs(batch, this.#delayMs, this.#deps.runtime.wallClockMs());
  }

  /** Its next messages are not due yet. */
  get isWaiting(): boolean {
    const { dueInMs } = this;
    return !this.handling.isBusy && dueInMs > 0 && dueInMs < Number.POSITIVE_INFINITY;
  }

  /** The next batch, if one is due. */
  get next(): FetchedBatch | undefined {
    return this.dueInMs > 0 ? undefined : this.buffer.next;
  }

  /** Gives back borrowed memory if it is paused, stalled or its records are not due. They are fetched again when needed. */
  evictIfIdle(nowMs: number): void {
    const { account, budget, next } = this.buffer;
    if (Math.max(account.fetchedBytes, account.decompressedBytes) <= budget.shareBytes) return;
    const { dueInMs, fetching, handling } = this;
    const { handledTo, worker } = handling;
    if (this.#state !== 'running' || handledTo >= fetching.offset) return;
    if (this.isPaused && !worker?.strategy.hasStartedMessages) {
      fetching.refetch(handledTo);
      handling.read(handledTo);
      // Its worker lets go of a partly handled batch.
      this.#interrupt();
    } else if (!this.isPaused && next !== undefined && dueInMs > 0 && handledTo >= fetching.bufferedFrom) {
      fetching.refetch(fetching.bufferedFrom, dueInMs);
    } else if (!budget.isWaitingToDecompress(account)) worker?.evictIfStalled(nowMs);
  }

  #interrupt(): void {
    this.fetching.discard();
    if (this.#pass === this.#draining) this.#pass.drain();
    else this.#pass.cancel();
    // Also during a revocation: the calls that are still made then take the new pass, and may finish.
    this.#pass = new Pass();
    this.#change();
  }

  #change(): void {
    this.#changes++;
    this.unconfirmTopic();
    // A paused partition must not keep its turn. Its worker queues again if it still needs to.
    if (this.isPaused) this.buffer.budget.stopWaiting(this.buffer.account);
    this.wake();
    this.#deps.onChange();
  }

  #become(next: PartitionState): void {
    if (!transitions[this.#state].includes(next))
      throw new Error(`Invalid state transition of ${this.name} from ${this.#state} to ${next}.`);
    this.#state = next;
  }
}
