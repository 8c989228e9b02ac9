import { ConfigError } from '@sendonce/producer-core/transport';
import type { GroupMetadata, MessageContext } from '../model/handler.ts';
import type { Partition } from '../partition/partition.ts';

/** The same for all messages of a partition that are tried for the first time. The group's generation changes meanwhile. */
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

  /** Only a transaction needs it, which then commits the offsets. */
  get group(): GroupMetadata {
    if (!this.#partition.isInOrder) {
      throw new ConfigError(
        'With concurrency a handler can’t commit offsets in a transaction: earlier messages may still be worked on, and would be passed over. Write handleBatch, or leave out concurrency.',
        ['concurrency'],
      );
    }
    this.#partition.isInTransactions = true;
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

/** The group is looked up when a handler asks for it, and not before: whoever asks commits the offsets in a transaction. */
export function changedContext(context: MessageContext, changes: object): MessageContext {
  const { signal, attempt } = context;
  const copy = { signal, attempt, ...changes };
  return Object.defineProperty(copy, 'group', { get: () => context.group }) as typeof copy & MessageContext;
}

/** Runs what is to stop when one of two signals is aborted. */
export async function withEither<T>(
  one: AbortSignal,
  other: AbortSignal,
  run: (signal: AbortSignal) => T | Promise<T>,
): Promise<T> {
  // AbortSignal.any would keep what it makes for as long as the partition's signal lives.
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
