import type { WatchedClient } from '@sendonce/client/internal';
import type { MemoryCluster } from '@sendonce/transport-memory';
import type { Mistakes } from './mistakes.ts';

/** How long the handlers of a finished test may take to end. Their transactions are then rolled back. */
export const closeMs = 1_000;

/**
 * A round holds what lasts from one reset to the next.
 *
 * @limit Test bed: Without `environment()`, a reset leaves a store that you have created with `redisStore` or `memoryStore` as it is, so a
 * later test's events can be skipped as duplicates. Give each test its own namespace.
 *
 * @limit Test bed: A reset does not close the producers, consumers or listeners that a test has created on `bed.kafka` without a client.
 * Close them in the test.
 */
export interface Round {
  /** No other round has it, in any process. */
  readonly id: string;
  readonly kafka: MemoryCluster;
  readonly clients: WatchedClient[];
  readonly mistakes: Mistakes;
  /** The clients that are creating their tables. A reset waits for them, or they would do so during the next test. */
  readonly migrating: Promise<unknown>[];
}
