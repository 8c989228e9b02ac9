import { quotingError, type Runtime, type SendonceError, within, withoutPauses } from '@sendonce/foundation';
import { noResponseError, textOf } from '../observe/error-text.ts';
import type { Partition } from './partition.ts';

/** How long a commit waits for the database to store its offsets. It then goes to Kafka with only the partitions whose offsets were stored. */
const firstTryMs = 5_000;
/** The longer wait that applies after a write took longer than `firstTryMs`, so that a slow database does not prevent every commit. */
const secondTryMs = 30_000;
/** The partitions whose latest write of an offset to the database succeeded, but took longer than `firstTryMs`. */
const slow = new WeakSet<Partition>();

/**
 * Stores the partitions' offsets in the deduplicator's database before they are committed to Kafka. Such a write is a *checkpoint*. If
 * Kafka were ahead of the database, the next owner would conclude that a failover had lost transactions. Resolves with the partitions that
 * may be committed, and with an error if any write has failed or timed out. Never rejects.
 */
export async function storeCheckpoints(
  partitions: readonly Partition[],
  runtime: Runtime,
): Promise<{ readonly stored: readonly Partition[]; readonly error: SendonceError | null }> {
  const stored: Partition[] = [];
  let cause: unknown;
  const clock = withoutPauses(runtime);
  const startMs = clock.monotonicMs();
  const timeoutMs = partitions.some((partition) => slow.has(partition)) ? secondTryMs : firstTryMs;
  for (const partition of partitions) slow.delete(partition);
  const store = async (partition: Partition): Promise<void> => {
    try {
      await partition.commits.checkpoint?.store();
      stored.push(partition);
      if (clock.monotonicMs() - startMs >= firstTryMs) slow.add(partition);
    } catch (error) {
      cause = error;
    }
  };
  await within(timeoutMs, Promise.all(partitions.map(store)), clock);
  // Some partitions may have been lost while their checkpoints were being stored.
  const owned = stored.filter(({ commits }) => commits.isCommittable);
  if (stored.length === partitions.length) return { stored: owned, error: null };
  cause ??= noResponseError(timeoutMs);
  const describe = (quote: string): string =>
    `Cannot store offsets in the dedup database before committing them: ${quote}`;
  return { stored: owned, error: quotingError(describe, textOf(cause), { code: 'COMMIT', retriable: true, cause }) };
}
