import type { WatchedClient } from '@sendonce/client/internal';
import type { MemoryCluster } from '@sendonce/transport-memory';
import type { Mistakes } from './mistakes.ts';

/** How long the handlers of a finished test may take to end. Their transactions are then rolled back. */
export const closeMs = 1_000;

/** A round holds what lasts from one reset to the next. */
export interface Round {
  /** No other round has it, in any process. */
  readonly id: string;
  readonly kafka: MemoryCluster;
  readonly clients: WatchedClient[];
  readonly mistakes: Mistakes;
  /** The clients that are creating their tables. A reset waits for them, or they would do so during the next test. */
  readonly migrating: Promise<unknown>[];
}
