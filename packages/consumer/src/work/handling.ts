import type { ConsumerMessage } from '../model/message.ts';
import type { Strategy } from '../partition/handling-state.ts';
import type { Partition } from '../partition/partition.ts';

/**
 * Large enough to amortize the overhead, and small enough that a hundred partitions fit the CPU
 * cache: 16 measured a fifth faster than 64.
 */
export const messagesPerPiece = 16;

/**
 * How far the newest message may be ahead of the oldest unfinished one, per concurrent handler. This bounds what is redelivered if that one
 * is still unfinished when the partition is revoked.
 */
export const aheadPerHandler = 32;
/** The limit for unfinished messages while memory is tight, since they cannot be evicted. */
const unfinishedPerHandler = 2;

/** Whether a partition with `ahead` messages from its oldest unfinished one on, of which some have finished, must take no more. */
export function isAheadTooFar(ahead: number, unfinished: number, concurrency: number, { buffer }: Partition): boolean {
  return (
    ahead >= concurrency * aheadPerHandler ||
    (unfinished >= concurrency * unfinishedPerHandler && buffer.budget.isTight)
  );
}

/** A strategy for delivering a partition's messages to the handler. */
export interface Handling extends Strategy {
  /** The maximum number of messages per `take`. */
  readonly wanted: number;
  /** As many as one handler call takes. While memory is tight, more are read only if they are small. */
  readonly needed: number;
  /** Messages that have no outcome although their `take` has resolved. */
  readonly unfinished?: readonly ConsumerMessage[];
  /**
   * Takes messages in order, and resolves when more may be read. A cancelled pass drops the rest.
   * `nextOffset` is the offset after them, and `memoryBytes` their decompressed size.
   */
  take(messages: readonly ConsumerMessage[], nextOffset: number, memoryBytes: number): Promise<void>;
  /** For handlers that outlive `take`: resolves once all have finished. */
  end?(): Promise<void>;
}
