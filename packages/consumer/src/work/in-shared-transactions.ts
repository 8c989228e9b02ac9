import type { PendingAttempt, TransactionSharing } from '../middleware/shared-transaction.ts';
import { ClaimSize } from '../middleware/sharing-limits.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { Pass } from '../partition/pass.ts';
import type { DeliveryStrategy, StrategyParts } from './delivery-strategy.ts';

/**
 * Delivers one message at a time, in log order, and lets messages that are already fetched share a database transaction. This is the option
 * `messagesPerTransaction`; `middleware/shared-transaction.ts` explains the mechanism.
 */
export class InSharedTransactions implements DeliveryStrategy {
  readonly wanted: number;
  readonly needed = 1;
  /** False, because a handler may end while the effects of earlier messages are still uncommitted. */
  readonly isInOrder = false;
  readonly #deps: StrategyParts;
  readonly #sharing: TransactionSharing;
  readonly #claimSize = new ClaimSize();
  /** The attempts that have run in the last shared transaction and have not been finished yet, in log order. */
  #pending: PendingAttempt[] = [];
  #isWaitingForResume = false;

  constructor(deps: StrategyParts, sharing: TransactionSharing) {
    this.wanted = deps.options.messagesPerTransaction;
    this.#deps = deps;
    this.#sharing = sharing;
  }

  get hasStartedMessages(): boolean {
    return this.#deps.partition.handling.isBusy && !this.#isWaitingForResume;
  }

  async take(messages: readonly ConsumerMessage[], nextOffset: number): Promise<void> {
    const { partition, advanceTo } = this.#deps;
    const { pass } = partition;
    if ((await this.#work(messages, pass)) && !pass.isCancelled) advanceTo(nextOffset);
    for (const attempt of this.#pending.splice(0)) await attempt.finish(false).catch(() => {});
  }

  /** Handles the messages. Resolves with false if a seek or revocation has left some of them without an outcome. */
  async #work(messages: readonly ConsumerMessage[], pass: Pass): Promise<boolean> {
    const { partition, pipeline, firstAttempt, failureHandler, slicer, committer } = this.#deps;
    // After a shared transaction fails to commit, each remaining message gets its own, so that sharing wastes at most one run of each
    // handler.
    let isSharing = true;
    for (const [index, message] of messages.entries()) {
      if (isSharing && this.#pending.length === 0) {
        if (!(await this.#mayStart(pass))) return false;
        const shared = await this.#sharing.share({ ...firstAttempt, messages: messages.slice(index) }, this.#claimSize);
        this.#pending = shared.attempts;
        isSharing = shared.isCommitted;
      }
      // A pause or revocation holds up only a message that has yet to run in a transaction of its own. A message whose shared transaction
      // has committed is finished at once.
      if (!isSharing && !(await this.#mayStart(pass))) return false;
      try {
        await (this.#pending.shift()?.finish(true) ?? pipeline.runOne(message, firstAttempt, messages[index + 1]));
      } catch (thrown) {
        if (!(await failureHandler.settle(message, thrown, pass))) return false;
      }
      if (pass.isCounted) partition.handling.handledMessage(message);
      committer.schedule();
      if (slicer.isOver()) await slicer.next();
    }
    return true;
  }

  async #mayStart(pass: Pass): Promise<boolean> {
    const { partition } = this.#deps;
    this.#isWaitingForResume = true;
    while (partition.isPaused && !pass.isCancelled) await partition.wait();
    this.#isWaitingForResume = false;
    return !pass.isCancelled;
  }
}
