import { ConfigError, withSummary } from '@sendonce/foundation';
import type { GroupMetadata, MessageContext } from '../model/handler.ts';
import type { Partition } from '../partition/partition.ts';
import type { Delivery } from './delivery.ts';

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

/**
 * Returns a copy of the delivery with `fields` added to its context. They cannot replace `attempt` or `group`. `group` stays a getter,
 * because reading it has a side effect. Without `hasGroup` it is left out, since a getter makes the context slow to copy.
 */
export function withContext(delivery: Delivery, fields: object, hasGroup = true): Delivery {
  const { context } = delivery;
  const extended = Object.assign({}, context, fields, { attempt: context.attempt });
  if (!hasGroup) return { ...delivery, context: extended };
  return { ...delivery, context: Object.defineProperty(extended, 'group', { get: () => context.group }) };
}

/** Calls `run` with a signal that aborts as soon as `one` or `other` does. */
export async function withEither<T>(
  one: AbortSignal,
  other: AbortSignal,
  run: (signal: AbortSignal) => T | Promise<T>,
): Promise<T> {
  // AbortSignal.any would retain each derived signal for as long as the partition's signal lives.
  const either = new AbortController();
  const abortByOne = (): void => either.abort(one.reason);
  const abortByOther = (): void => either.abort(other.reason);
  if (one.aborted) abortByOne();
  if (other.aborted) abortByOther();
  one.addEventListener('abort', abortByOne);
  other.addEventListener('abort', abortByOther);
  try {
    return await run(either.signal);
  } finally {
    one.removeEventListener('abort', abortByOne);
    other.removeEventListener('abort', abortByOther);
  }
}
