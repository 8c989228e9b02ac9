import { ConfigError } from '@sendonce/producer-core/transport';
import type { GroupMetadata, MessageContext } from '../model/handler.ts';
import type { Partition } from '../partition/partition.ts';

/**
 * Shared by the first attempts of a partition's messages. `group` is a getter because the
 * generation changes.
 */
class PartitionContext implements MessageContext {
  readonly signal: AbortSignal;
  readonly attempt: number;
  readonly #partition: Partition;

  constructor(partition: Partition, attempt: number) {
    this.signal = partition.signal;
    this.attempt = attempt;
    this.#partition = partition;
  }

  static partitionOf(context: MessageContext): Partition | undefined {
    return #partition in context ? context.#partition : undefined;
  }

  /** Only transactions need it, so reading it marks the partition as committed by transactions. */
  get group(): GroupMetadata {
    if (this.#partition.handling.worker?.isInOrder === false) {
      throw new ConfigError(
        'With concurrency, a handler cannot commit offsets in a transaction: earlier messages that are still in progress would be skipped. Use handleBatch, or remove concurrency.',
        ['concurrency'],
      );
    }
    this.#partition.commits.useTransactions();
    return { ...this.#partition.group };
  }
}

export function contextOf(partition: Partition, attempt: number): MessageContext {
  return new PartitionContext(partition, attempt);
}

/** For middleware, which gets the context that the consumer made. Handlers have no access to the partition. */
export function partitionOf(context: MessageContext): Partition | undefined {
  return PartitionContext.partitionOf(context);
}

/** `group` stays lazy, because reading it marks the partition as committed by transactions. */
export function changedContext(context: MessageContext, changes: object): MessageContext {
  const { signal, attempt } = context;
  const copy = { signal, attempt, ...changes };
  return Object.defineProperty(copy, 'group', { get: () => context.group }) as typeof copy & MessageContext;
}

/** Runs `run` with a signal that aborts when either of the two does. */
export async function withEither<T>(
  one: AbortSignal,
  other: AbortSignal,
  run: (signal: AbortSignal) => T | Promise<T>,
): Promise<T> {
  // AbortSignal.any would retain each derived signal for as long as the partition's signal lives.
  const either = new AbortController();
  const ended = new AbortController();
  for (const each of [one, other]) {
    const abort = (): void => either.abort(each.reason);
    if (each.aborted) abort();
    else each.addEventListener('abort', abort, { signal: ended.signal });
  }
  try {
    return await run(either.signal);
  } finally {
    ended.abort();
  }
}
