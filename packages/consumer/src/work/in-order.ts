import type { MessageContext, MessageHandler } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { contextOf } from './context.ts';
import { type Handling, type HandlingParts, messagesPerPiece } from './handling.ts';

interface InOrderParts extends HandlingParts {
  readonly handle: MessageHandler;
}

/** Delivers one message at a time, in log order (rule H2). */
export class InOrder implements Handling {
  readonly wanted = messagesPerPiece;
  readonly needed = 1;
  readonly isInOrder = true;
  readonly #parts: InOrderParts;
  readonly #firstAttempt: MessageContext;
  #isWaitingForResume = false;

  constructor(parts: InOrderParts) {
    this.#parts = parts;
    this.#firstAttempt = contextOf(parts.partition, parts.partition.triesBefore + 1);
  }

  get hasStartedMessages(): boolean {
    return this.#parts.partition.handling.isBusy && !this.#isWaitingForResume;
  }

  async take(messages: readonly ConsumerMessage[], nextOffset: number): Promise<void> {
    const { partition, handle, slicer, failureHandler, onHandled } = this.#parts;
    const { pass } = partition;
    let { changes } = partition;
    // No iterator or closure here: across an await each is an allocation per message, together a
    // tenth of its time.
    for (let index = 0; index < messages.length; index++) {
      const message = messages[index]!;
      if (partition.changes !== changes) {
        this.#isWaitingForResume = true;
        while (partition.isPaused && !pass.isCancelled) await partition.wait();
        this.#isWaitingForResume = false;
        if (pass.isCancelled) return;
        changes = partition.changes;
      }
      try {
        const handling = handle(message, this.#firstAttempt);
        if (handling !== undefined) await handling;
      } catch (error) {
        const isSettled = await failureHandler.settle(message, error, pass, handle.bind(undefined, message));
        if (!isSettled) return;
      }
      // A message that finished during a revocation still counts, and need not be redelivered.
      if (pass.isCounted) partition.handling.handledMessage(message);
      onHandled();
      if (slicer.isOver()) await slicer.next();
    }
    if (pass.isCancelled) return;
    partition.handling.handled(nextOffset);
    onHandled();
  }
}
