import type { MessageContext, MessageHandler } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { Partition } from '../partition/partition.ts';
import type { TimeSlicer } from '../time/time-slicer.ts';
import { contextOf } from './context.ts';
import type { FailureHandler } from './failure-handler.ts';
import { type Handling, messagesPerPiece } from './handling.ts';

/** Delivers one message at a time, in log order (rule H2). */
export class InOrder implements Handling {
  readonly wanted = messagesPerPiece;
  readonly needed = 1;
  readonly #partition: Partition;
  readonly #handle: MessageHandler;
  readonly #failureHandler: FailureHandler;
  readonly #slicer: TimeSlicer;
  readonly #onHandled: () => void;
  readonly #firstAttempt: MessageContext;
  #isWaitingForResume = false;

  constructor(
    partition: Partition,
    handle: MessageHandler,
    failureHandler: FailureHandler,
    slicer: TimeSlicer,
    onHandled: () => void,
  ) {
    this.#partition = partition;
    partition.hasStartedMessages = () => partition.isBusy && !this.#isWaitingForResume;
    this.#handle = handle;
    this.#failureHandler = failureHandler;
    this.#slicer = slicer;
    this.#onHandled = onHandled;
    this.#firstAttempt = contextOf(partition, partition.triesBefore + 1);
  }

  async take(messages: readonly ConsumerMessage[], nextOffset: number): Promise<void> {
    const partition = this.#partition;
    const handle = this.#handle;
    const slicer = this.#slicer;
    const { interruptions } = partition;
    let { changes } = partition;
    // No iterator or closure here: across an await each is an allocation per message, together a
    // tenth of its time.
    for (let index = 0; index < messages.length; index++) {
      const message = messages[index]!;
      if (partition.changes !== changes) {
        this.#isWaitingForResume = true;
        while (partition.isPaused && partition.interruptions === interruptions) await partition.alarm.wait();
        this.#isWaitingForResume = false;
        if (partition.interruptions !== interruptions) return;
        changes = partition.changes;
      }
      try {
        const handling = handle(message, this.#firstAttempt);
        if (handling !== undefined) await handling;
      } catch (error) {
        const isSettled = await this.#failureHandler.settle(
          message,
          error,
          interruptions,
          handle.bind(undefined, message),
        );
        if (!isSettled) return;
      }
      // A message that finished during a revocation still counts, and need not be redelivered.
      if (partition.isCountedBy(interruptions)) partition.handledMessage(message);
      this.#onHandled();
      if (slicer.isOver()) await slicer.next();
    }
    if (partition.interruptions !== interruptions) return;
    partition.handled(nextOffset);
    this.#onHandled();
  }

  async end(): Promise<void> {
    // No handler outlives take().
  }
}
