import type { ConsumerMessage } from '../model/message.ts';

/**
 * Enough that a piece costs little, and few enough that a hundred partitions at once stay in the processor's cache: there 16 were a fifth
 * faster than 64.
 */
export const messagesPerPiece = 16;

/** A way to hand a partition's messages to the application. */
export interface Handling {
  /** The most that it wants at once. Fewer where no more are there. */
  readonly wanted: number;
  /**
   * Takes messages in order; `nextOffset` is where the log goes on after them. Resolves when more may be read. What is left over when the
   * partition is interrupted is dropped. `memoryBytes` were unpacked for them.
   */
  take(messages: readonly ConsumerMessage[], nextOffset: number, memoryBytes: number): Promise<void>;
  /** Resolves when no handler runs any more. */
  end(): Promise<void>;
}
