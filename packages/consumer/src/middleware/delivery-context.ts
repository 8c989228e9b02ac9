import { ConfigError } from '@sendonce/kafka-protocol/common';
import type { GroupMetadata, MessageContext } from '../model/handler.ts';
import type { Partition } from '../partition/partition.ts';
import type { Delivery } from './delivery.ts';

/** A handler's second argument. `group` is a getter because the generation changes. */
export class DeliveryContext implements MessageContext {
  readonly signal: AbortSignal;
  readonly attempt: number;
  readonly #partition: Partition;

  constructor(partition: Partition, attempt: number) {
    this.signal = partition.signal;
    this.attempt = attempt;
    this.#partition = partition;
  }

  /** Only transactions need it, so reading it marks the partition as committed by transactions. */
  get group(): GroupMetadata {
    if (this.#partition.handling.worker?.strategy.isInOrder === false) {
      throw new ConfigError(
        'With concurrency or messagesPerTransaction, a handler cannot commit offsets in a transaction: earlier messages that are still in progress would be skipped. Use handleBatch, or remove that option.',
        ['concurrency', 'messagesPerTransaction'],
      );
    }
    this.#partition.commits.useTransactions();
    return { ...this.#partition.group };
  }
}

/** The delivery with further fields in its context. They replace neither `attempt` nor `group`, which stays lazy. */
export function withContext(delivery: Delivery, fields: object): Delivery {
  const { context } = delivery;
  const extended = { ...context, ...fields, attempt: context.attempt };
  return { ...delivery, context: Object.defineProperty(extended, 'group', { get: () => context.group }) };
}

/** Runs `run` with a signal that aborts when either of the two does. */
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
