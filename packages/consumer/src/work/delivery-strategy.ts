import type { ConsumerMessage } from '../model/message.ts';
import type { Strategy } from '../partition/handling-state.ts';
import type { Partition } from '../partition/partition.ts';
import type { FailureHandler } from './failure-handler.ts';
import type { PartitionParts } from './parts.ts';

/**
 * How many messages are decoded at a time for `handle`. The number is large enough to amortize the overhead, and small enough that the
 * decoded messages of a hundred partitions fit the CPU cache: 16 measured a fifth faster than 64.
 */
export const messagesPerPiece = 16;

/**
 * How many messages may be in flight from the oldest unfinished one on, per unit of `concurrency`. This bounds their memory, and the list
 * of unfinished ones in a commit.
 */
const aheadPerHandler = 32;
/**
 * The limit for unfinished messages per unit of `concurrency` while the memory budget is nearly full, since their memory cannot be freed.
 */
const unfinishedPerHandler = 2;

/**
 * Returns whether a partition must stop taking messages. `ahead` counts all messages from the oldest unfinished one on, and `unfinished`
 * counts only those of them that have not finished.
 */
export function isAheadTooFar(ahead: number, unfinished: number, concurrency: number, { buffer }: Partition): boolean {
  return (
    ahead >= concurrency * aheadPerHandler ||
    (unfinished >= concurrency * unfinishedPerHandler && buffer.budget.isTight)
  );
}

/** What every strategy is given. */
export interface StrategyParts extends PartitionParts {
  readonly failureHandler: FailureHandler;
}

/** A strategy for delivering a partition's messages to the handler. */
export interface DeliveryStrategy extends Strategy {
  /** The maximum number of messages per `take`. */
  readonly wanted: number;
  /** How many messages one handler call takes. While the memory budget is nearly full, more are decoded only if they are small. */
  readonly needed: number;
  /**
   * Delivers messages, given in log order, and resolves when more may be read. After a seek or revocation the remaining ones are dropped.
   * `nextOffset` is the offset after the messages, and `memoryBytes` is their decompressed size.
   */
  take(messages: readonly ConsumerMessage[], nextOffset: number, memoryBytes: number): Promise<void>;
  /** Resolves once all handlers have finished. Only a strategy whose handlers keep running after `take` resolves needs this method. */
  end?(): Promise<void>;
}
