import type { ConsumerMessage } from '../model/message.ts';
import { type Handling, type HandlingParts, messagesPerPiece } from './handling.ts';

/** Delivers one message at a time, in log order (rule H2). */
export class InOrder implements Handling {
  readonly wanted = messagesPerPiece;
  readonly needed = 1;
  readonly isInOrder = true;
  readonly #parts: HandlingParts;
  #isWaitingForResume = false;

  constructor(parts: HandlingParts) {
    this.#parts = parts;
  }

  get hasStartedMessages(): boolean {
    return this.#parts.partition.handling.isBusy && !this.#isWaitingForResume;
  }

  async take(messages: readonly ConsumerMessage[], nextOffset: number): Promise<void> {
    const { partition, pipeline, firstAttempt, slicer, failureHandler, committer, advanceTo } = this.#parts;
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
        const handling = pipeline.runOne(message, firstAttempt, messages[index + 1]);
        if (handling !== undefined) await handling;
      } catch (thrown) {
        if (!(await failureHandler.settle(message, thrown, pass))) return;
      }
      // A message that finished during a revocation still counts, and need not be redelivered.
      if (pass.isCounted) partition.handling.handledMessage(message);
      committer.schedule();
      if (slicer.isOver()) await slicer.next();
    }
    if (!pass.isCancelled) advanceTo(nextOffset);
  }
}
