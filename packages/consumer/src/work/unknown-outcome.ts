import { isUnknownCommit, isUnknownCommitOfConsumer } from '../failure/unknown-commit.ts';
import type { ResolvedOptions } from '../options.ts';
import type { CancelToken } from '../partition/cancel-token.ts';
import type { Partition } from '../partition/partition.ts';

/**
 * Returns whether `error` leaves it unknown if a Kafka transaction has committed this partition's offset. A handler's transaction that
 * contains no offset of the partition does not count: its error is an ordinary failure.
 */
export function isOutcomeUnknown(error: unknown, partition: Partition, options: ResolvedOptions): boolean {
  if (options.transactions !== undefined) return isUnknownCommitOfConsumer(error);
  return partition.commits.isInTransactions === true && isUnknownCommit(error);
}

/**
 * Returns whether `error` leaves a transaction's outcome unknown, and if so discards the partition's position. The transaction may have
 * committed, so a retry could duplicate the effect, and committing the old position during a revocation would rewind the group. Restarting
 * from the group's committed offset delivers the message again only if the transaction did not commit. A seek's position is kept.
 */
export function resetIfOutcomeUnknown(
  error: unknown,
  partition: Partition,
  token: CancelToken,
  options: ResolvedOptions,
): boolean {
  if (!isOutcomeUnknown(error, partition, options)) return false;
  if (token.isCounted) partition.resetToCommitted();
  return true;
}
