import type { BatchHandler, MessageContext } from '../model/handler.ts';
import type { MarkedOffsets } from '../model/marked-offsets.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { Partition } from '../partition/partition.ts';
import type { TimeSlicer } from '../time/time-slicer.ts';
import { contextOf } from './context.ts';
import type { FailureHandler } from './failure-handler.ts';
import type { Handling } from './handling.ts';

/** Delivers messages in batches, in log order. */
export class InBatches implements Handling {
  readonly wanted: number;
  readonly needed: number;
  readonly #partition: Partition;
  readonly #handle: BatchHandler;
  readonly #failureHandler: FailureHandler;
  readonly #slicer: TimeSlicer;
  readonly #onHandled: () => void;
  readonly #firstAttempt: MessageContext;
  readonly #marked: MarkedOffsets | undefined;
  /** The batch that is being handled, with the partition's interruption count when it was read. */
  #current: { readonly messages: readonly ConsumerMessage[]; readonly interruptions: number } | null = null;

  constructor(
    partition: Partition,
    handle: BatchHandler,
    failureHandler: FailureHandler,
    slicer: TimeSlicer,
    onHandled: () => void,
    maxMessages: number,
    marked: MarkedOffsets | undefined,
  ) {
    this.#partition = partition;
    this.#handle = handle;
    this.#failureHandler = failureHandler;
    this.#slicer = slicer;
    this.wanted = maxMessages;
    this.needed = maxMessages;
    this.#onHandled = onHandled;
    this.#firstAttempt = contextOf(partition, partition.triesBefore + 1);
    this.#marked = marked;
    partition.countMarked = () => this.#countMarked();
  }

  async take(messages: readonly ConsumerMessage[], nextOffset: number): Promise<void> {
    const partition = this.#partition;
    const { interruptions } = partition;
    this.#current = { messages, interruptions };
    const isDone = messages.length === 0 || (await this.#work(messages, interruptions));
    if (!isDone) this.#countMarked();
    this.#current = null;
    this.#marked?.forget(partition);
    if (!isDone) return;
    if (this.#slicer.isOver()) await this.#slicer.next();
    if (partition.interruptions !== interruptions) return;
    partition.handled(nextOffset);
    this.#onHandled();
  }

  async end(): Promise<void> {
    // No handler outlives take().
  }

  /**
   * Bisects a failed batch, so that the other messages succeed and the failing one is retried or
   * dead-lettered alone. If the batch may have been committed, the group's offset decides instead.
   */
  async #work(messages: readonly ConsumerMessage[], interruptions: number): Promise<boolean> {
    const partition = this.#partition;
    while (partition.isPaused && partition.interruptions === interruptions) await partition.alarm.wait();
    if (partition.interruptions !== interruptions) return false;
    try {
      await this.#handle(messages, this.#firstAttempt);
    } catch (error) {
      this.#countMarked();
      const isWanted = partition.interruptions === interruptions;
      if (isWanted && messages.length > 1 && !this.#failureHandler.isOutcomeUnknown(error)) {
        if (this.#slicer.isOver()) await this.#slicer.next();
        const half = messages.length >> 1;
        return (
          (await this.#work(messages.slice(0, half), interruptions)) &&
          (await this.#work(messages.slice(half), interruptions))
        );
      }
      const retry = (context: MessageContext) => this.#handle(messages, context);
      if (!(await this.#failureHandler.settle(messages[0]!, error, interruptions, retry))) return false;
    }
    // Marks may have moved the position past this part of a bisected batch.
    const nextOffset = Math.max(Number(messages.at(-1)!.offset) + 1, partition.handledTo);
    if (partition.isCountedBy(interruptions)) partition.handled(nextOffset);
    return partition.interruptions === interruptions;
  }

  /** Moves the position past the marked messages that follow it, also during a revocation, so that the next owner does not repeat them. */
  #countMarked(): void {
    const partition = this.#partition;
    const { handledTo } = partition;
    // The handler's own Kafka transaction rolls back what it has marked.
    if (this.#current === null || this.#marked === undefined || partition.isInTransactions || handledTo < 0) return;
    const { messages, interruptions } = this.#current;
    const marked = this.#marked.of(partition);
    if (marked.size === 0 || !partition.isCountedBy(interruptions)) return;
    const next = messages.find(({ offset }) => offset >= handledTo && !marked.has(offset));
    partition.handled(Number(next?.offset ?? messages.at(-1)!.offset + 1n));
    this.#onHandled();
  }
}
