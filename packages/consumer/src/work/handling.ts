import type { ConsumerMessage } from '../model/message.ts';
import type { Strategy } from '../partition/handling-state.ts';

/**
 * Large enough to amortize the overhead, and small enough that a hundred partitions fit the CPU
 * cache: 16 measured a fifth faster than 64.
 */
export const messagesPerPiece = 16;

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
