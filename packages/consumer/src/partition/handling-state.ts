import { RunningItems } from '@sendonce/kafka-protocol/common';
import type { ConsumerMessage } from '../model/message.ts';
import type { BatchBuffer } from './batch-buffer.ts';
import type { KeyLanes } from './key-lanes.ts';

/** What the rest of the consumer needs of the way in which a partition's messages are delivered. */
export interface Strategy {
  /** False with `concurrency`, where a finished message does not imply that earlier ones have finished. */
  readonly isInOrder: boolean;
  /** Whether a handler has started on any message from `handledTo` on, which reading them again would repeat. */
  readonly hasStartedMessages: boolean;
  /** Advances past the messages that a running `handleBatch` has marked as done. */
  countMarked?(): void;
  /** Ends the backoff of skipped messages that wait on timers of their own. */
  wakeSkipped?(): void;
}

export interface PartitionWorker {
  readonly strategy: Strategy;
  /** Gives back the records that it has not started, if it makes no progress. */
  evictIfStalled(nowMs: number): void;
}

export interface RunningTransaction {
  /** `queued`: it waits for a producer. `open`: its handler runs. */
  phase: 'queued' | 'beginning' | 'open' | 'ending';
  /** Why the producer cannot write its pending records. */
  readonly producerError: () => string | undefined;
}

/** Where a call may be: waiting for or holding a slot of `maxConcurrentHandlers`, in the deduplicator, or in the handler within that. */
export type CallStage = 'awaitingSlot' | 'holdingSlot' | 'dedup' | 'handler';

/** How far a partition's messages have been decoded and handled, and what its running calls wait for. */
export class HandlingState {
  /** Those that handlers are making through the client's `call`. */
  readonly externalCalls: RunningItems<{ readonly description: string }> = new RunningItems();
  readonly #buffer: BatchBuffer;
  readonly #calls: Record<CallStage, number> = { awaitingSlot: 0, holdingSlot: 0, dedup: 0, handler: 0 };
  #worker: PartitionWorker | null = null;
  #predecessor: HandlingState | null = null;
  #transaction: RunningTransaction | null = null;
  #isBusy = false;
  #readTo = -1;
  #handledTo = -1;
  #passedTo = -1;
  #lanes: KeyLanes | null = null;
  #lastHandled: ConsumerMessage | null = null;

  constructor(buffer: BatchBuffer) {
    this.#buffer = buffer;
  }

  /** `null` while a handler from an earlier assignment keeps it from starting. */
  get worker(): PartitionWorker | null {
    return this.#worker;
  }

  /** Whose calls the partition waits for: its own, or those of an earlier assignment. */
  get current(): HandlingState {
    return this.#predecessor?.current ?? this;
  }

  /** The transaction that the consumer runs for its messages. */
  get transaction(): RunningTransaction | null {
    return this.#transaction;
  }

  /** Its worker is passing messages to the handler. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  get isWaitingForSlot(): boolean {
    return this.#calls.awaitingSlot > 0 && this.#calls.holdingSlot === 0;
  }

  get isWaitingForStore(): boolean {
    return this.#calls.dedup > 0 && this.#calls.handler === 0;
  }

  /** Earlier offsets have been decoded, or precede the start position. */
  get readTo(): number {
    return this.#readTo;
  }

  /** The committable offset: every message before it has an outcome (rule H2). -1 if it has to be read from the group. */
  get handledTo(): number {
    if (this.#lastHandled !== null) this.handled(Number(this.#lastHandled.offset) + 1);
    return this.#handledTo;
  }

  /** Each message before this offset has an outcome, or belongs to a held key. Without `holdKeys` it is {@link handledTo}. */
  get passedTo(): number {
    return Math.max(this.#passedTo, this.handledTo);
  }

  /** The unfinished messages, with `holdKeys`. */
  get lanes(): KeyLanes | null {
    return this.#lanes;
  }

  startAt(offset: number, lanes: KeyLanes | null): void {
    this.#lanes = lanes;
    this.#passedTo = -1;
    this.read(offset);
    this.handled(offset);
  }

  /** Records that no message before `offset` needs the fetch buffer any more. */
  passed(offset: number): void {
    this.#passedTo = offset;
    this.#buffer.release(offset);
  }

  follow(predecessor: HandlingState): void {
    this.#predecessor = predecessor;
  }

  attach(worker: PartitionWorker): void {
    this.#worker = worker;
    this.#predecessor = null;
  }

  beginDelivery(): void {
    this.#isBusy = true;
  }

  endDelivery(): void {
    this.#isBusy = false;
  }

  enter(stage: CallStage): void {
    this.#calls[stage]++;
  }

  leave(stage: CallStage): void {
    this.#calls[stage]--;
  }

  beginTransaction(transaction: RunningTransaction): void {
    this.#transaction = transaction;
  }

  endTransaction(transaction: RunningTransaction): void {
    if (this.#transaction === transaction) this.#transaction = null;
  }

  /** Records that the messages before `offset` have been decoded. */
  read(offset: number): void {
    this.#readTo = offset;
  }

  /** Records that every message before `offset` has an outcome. */
  handled(offset: number): void {
    this.#handledTo = offset;
    this.#lastHandled = null;
    this.#buffer.release(offset);
  }

  /** Like {@link handled}, for the per-message path: the offset is converted only when it is read. */
  handledMessage(message: ConsumerMessage): void {
    this.#lastHandled = message;
  }
}
