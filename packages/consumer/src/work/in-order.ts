import type { ConsumerMessage } from '../model/message.ts';
import type { Pass } from '../partition/pass.ts';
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
    const { partition } = this.#parts;
    const { pass } = partition;
    let { changes } = partition;
    // No iterator or closure here, and few variables: each await allocates or saves them, which shows in the time per message.
    for (let index = 0; index < messages.length; index++) {
      if (partition.changes !== changes) {
        this.#isWaitingForResume = true;
        while (partition.isPaused && !pass.isCancelled) await partition.wait();
        this.#isWaitingForResume = false;
        if (pass.isCancelled) return;
        changes = partition.changes;
      }
      try {
        const handling = this.#start(messages, index);
        if (handling !== undefined) await handling;
      } catch (thrown) {
        if (!(await this.#parts.failureHandler.settle(messages[index]!, thrown, pass))) return;
      }
      if (this.#finish(messages[index]!, pass)) await this.#parts.slicer.next();
    }
    if (!pass.isCancelled) this.#parts.advanceTo(nextOffset);
  }

  #start(messages: readonly ConsumerMessage[], index: number): unknown {
    const { pipeline, firstAttempt } = this.#parts;
    const following = index + 1 < messages.length ? messages[index + 1] : undefined;
    return pipeline.runOne(messages[index]!, firstAttempt, following);
  }

  /** Returns whether the time slice is used up. */
  #finish(message: ConsumerMessage, pass: Pass): boolean {
    const { committer, partition, slicer } = this.#parts;
    // A message that finished during a revocation still counts, and need not be redelivered.
    if (pass.isCounted) partition.handling.handledMessage(message);
    committer.schedule();
    return slicer.isOver();
  }
}
