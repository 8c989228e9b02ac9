import type { Delivery } from '../middleware/delivery.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { Pass } from '../partition/pass.ts';
import { type DeliveryStrategy, messagesPerPiece, type StrategyParts } from './delivery-strategy.ts';

// See rule H2 (at least once, in order).
/** Delivers one message at a time, in log order. */
export class InOrder implements DeliveryStrategy {
  readonly wanted = messagesPerPiece;
  readonly needed = 1;
  readonly isInOrder = true;
  readonly #deps: StrategyParts;
  readonly #firstAttempt: Delivery;
  /** The pass in which the messages that are being delivered were read. */
  #pass: Pass;
  #isWaitingForResume = false;

  constructor(deps: StrategyParts) {
    const { partition, pipeline, firstAttempt } = deps;
    const isFollowingDue = (): boolean =>
      !this.#pass.isCancelled && !partition.isPaused && pipeline.startsAtOnce(partition);
    this.#deps = deps;
    this.#firstAttempt = { ...firstAttempt, isFollowingDue };
    this.#pass = partition.pass;
  }

  get hasStartedMessages(): boolean {
    return this.#deps.partition.handling.isBusy && !this.#isWaitingForResume;
  }

  async take(messages: readonly ConsumerMessage[], nextOffset: number): Promise<void> {
    const { partition } = this.#deps;
    const { pass } = partition;
    this.#pass = pass;
    let { changes } = partition;
    // This loop runs for every message, so it avoids iterators, closures and extra variables. Each `await` allocates or saves them, which
    // measurably slows it.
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
        if (!(await this.#deps.failureHandler.settle(messages[index]!, thrown, pass))) return;
      }
      if (this.#finish(messages[index]!, pass)) await this.#deps.slicer.next();
    }
    if (!pass.isCancelled) this.#deps.advanceTo(nextOffset);
  }

  #start(messages: readonly ConsumerMessage[], index: number): unknown {
    const following = index + 1 < messages.length ? messages[index + 1] : undefined;
    return this.#deps.pipeline.runOne(messages[index]!, this.#firstAttempt, following);
  }

  /** Records that the message has its outcome. Returns whether the worker has used up its time slice and should yield to the event loop. */
  #finish(message: ConsumerMessage, pass: Pass): boolean {
    const { committer, partition, slicer } = this.#deps;
    // A message that finished during a revocation still advances the offset, so that it is not redelivered.
    if (pass.isCounted) partition.handling.handledMessage(message);
    committer.schedule();
    return slicer.isOver();
  }
}
