import { ConfigError, withSummary } from '@sendonce/foundation';
import type { GroupMetadata, MessageContext } from '../model/handler.ts';
import type { Partition } from '../partition/partition.ts';

/** The context that a handler gets as its second argument. `group` is a getter because the generation may change while the handler runs. */
export class DeliveryContext implements MessageContext {
  readonly signal: AbortSignal;
  readonly attempt: number;
  readonly #partition: Partition;

  constructor(partition: Partition, attempt: number) {
    this.signal = partition.signal;
    this.attempt = attempt;
    this.#partition = partition;
  }

  /**
   * The member's identity. Only a handler that commits offsets in its own Kafka transaction needs it, so this getter also records that the
   * partition's offsets are committed in transactions.
   */
  get group(): GroupMetadata {
    if (this.#partition.handling.worker?.strategy.isInOrder === false) {
      throw withSummary(
        new ConfigError(
          'With concurrency or messagesPerTransaction, a handler cannot commit offsets in a transaction: earlier messages that are still in progress would be skipped. Use handleBatch, or remove that option.',
          ['concurrency', 'messagesPerTransaction'],
        ),
      );
    }
    this.#partition.commits.useTransactions();
    return { ...this.#partition.group };
  }
}
