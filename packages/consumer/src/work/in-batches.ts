import type { BatchHandler, MessageContext } from '../model/handler.ts';
import type { MarkedOffsets } from '../model/marked-offsets.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { Pass } from '../partition/pass.ts';
import { contextOf } from './context.ts';
import type { Handling, HandlingParts } from './handling.ts';

interface InBatchesParts extends HandlingParts {
  readonly handle: BatchHandler;
  readonly maxMessages: number;
  readonly marked: MarkedOffsets | undefined;
}

/** Delivers messages in batches, in log order. */
export class InBatches implements Handling {
  readonly wanted: number;
  readonly needed: number;
  readonly isInOrder = true;
  readonly #parts: InBatchesParts;
  readonly #firstAttempt: MessageContext;
  /** The batch that is being handled, with the pass in which it was read. */
  #current: { readonly messages: readonly ConsumerMessage[]; readonly pass: Pass } | null = null;

  constructor(parts: InBatchesParts) {
    this.wanted = parts.maxMessages;
    this.needed = parts.maxMessages;
    this.#parts = parts;
    this.#firstAttempt = contextOf(parts.partition, parts.partition.triesBefore + 1);
  }

  get hasStartedMessages(): boolean {
    return this.#parts.partition.handling.isBusy;
  }

  async take(messages: readonly ConsumerMessage[], nextOffset: number): Promise<void> {
    const { partition, slicer } = this.#parts;
    const { pass } = partition;
    this.#current = { messages, pass };
    const isDone = messages.length === 0 || (await this.#work(messages, pass));
    if (!isDone) this.countMarked();
    this.#current = null;
    this.#parts.marked?.forget(partition);
    if (!isDone) return;
    if (slicer.isOver()) await slicer.next();
    if (pass.isCancelled) return;
    partition.handling.handled(nextOffset);
    this.#parts.onHandled();
  }

  /**
   * Bisects a failed batch, so that the other messages succeed and the failing one is retried or
   * dead-lettered alone. If the batch may have been committed, the group's offset decides instead.
   */
  async #work(messages: readonly ConsumerMessage[], pass: Pass): Promise<boolean> {
    const { partition, handle, failureHandler, slicer } = this.#parts;
    while (partition.isPaused && !pass.isCancelled) await partition.wait();
    if (pass.isCancelled) return false;
    try {
      await handle(messages, this.#firstAttempt);
    } catch (error) {
      this.countMarked();
      const isWanted = !pass.isCancelled;
      if (isWanted && messages.length > 1 && !failureHandler.isOutcomeUnknown(error)) {
        if (slicer.isOver()) await slicer.next();
        const half = messages.length >> 1;
        return (await this.#work(messages.slice(0, half), pass)) && (await this.#work(messages.slice(half), pass));
      }
      const retry = (context: MessageContext) => handle(messages, context);
      if (!(await failureHandler.settle(messages[0]!, error, pass, retry))) return false;
    }
    // Marks may have moved the position past this part of a bisected batch.
    const nextOffset = Math.max(Number(messages.at(-1)!.offset) + 1, partition.handling.handledTo);
    if (pass.isCounted) partition.handling.handled(nextOffset);
    return !pass.isCancelled;
  }

  /** Moves the position past the marked messages that follow it, also during a revocation, so that the next owner does not repeat them. */
  countMarked(): void {
    const { partition } = this.#parts;
    const { handledTo } = partition.handling;
    // The handler's own Kafka transaction rolls back what it has marked.
    if (
      this.#current === null ||
      this.#parts.marked === undefined ||
      partition.commits.isInTransactions ||
      handledTo < 0
    )
      return;
    const { messages, pass } = this.#current;
    const marked = this.#parts.marked.of(partition);
    if (marked.size === 0 || !pass.isCounted) return;
    const next = messages.find(({ offset }) => offset >= handledTo && !marked.has(offset));
    partition.handling.handled(Number(next?.offset ?? messages.at(-1)!.offset + 1n));
    this.#parts.onHandled();
  }
}
