import { fieldOf } from '@sendonce/foundation';
import type { GroupMetadata } from '../model/handler.ts';
import { MessageHeaders } from '../model/message.ts';
import type { TransactionRunner } from '../model/transaction-runner.ts';
import { type PauseMark, withPauseMark } from './commit-metadata.ts';
import type { Partition } from './partition.ts';

/** Placeholder fields for the message passed to `tx.consumed`, since an application's own transaction runner may read any field. */
const noContent = () => ({ timestamp: -1, key: null, value: null, headers: new MessageHeaders() });

/**
 * Commits the partitions' offsets in a Kafka transaction of their own. A plain OffsetCommit that the network delays would overwrite what
 * later transactions committed; a delayed TxnOffsetCommit is fenced by the producer epoch.
 *
 * `memberOf` gives the member's identity when the transaction runs, or `null` outside the group.
 * @throws what the transaction rejects with.
 */
export async function commitInTransaction(
  transactions: TransactionRunner,
  partitions: readonly Partition[],
  memberOf: () => GroupMetadata | null,
): Promise<void> {
  const offsets = new Map<Partition, { readonly offset: number; readonly pauseMark: PauseMark | null }>();
  try {
    await transactions.transaction(async (tx) => {
      // This transaction may have queued behind others, so the offsets and the member's identity are read only once it runs.
      const member = memberOf();
      if (member === null) return;
      for (const each of partitions.filter(({ commits }) => commits.isDirty)) {
        const { topic, partition, fetching, group, pauseMark } = each;
        const { handledTo } = each.handling;
        const nextOffset = BigInt(handledTo);
        const leaderEpoch = fetching.epochs.before(handledTo);
        const marked = pauseMark && { offsetMetadata: withPauseMark(group.offsetMetadata ?? '', handledTo, pauseMark) };
        tx.consumed({ ...group, ...member, ...marked }, [
          { topic, partition, offset: nextOffset - 1n, nextOffset, leaderEpoch, ...noContent() },
        ]);
        offsets.set(each, { offset: handledTo, pauseMark });
      }
    });
  } catch (error) {
    // A transaction with an unknown outcome may have committed, so the group's offsets are no longer known.
    if (fieldOf(error, 'outcome') === 'unknown') for (const partition of offsets.keys()) partition.commits.invalidate();
    throw error;
  }
  for (const [{ commits }, { offset, pauseMark }] of offsets) {
    commits.committed(offset);
    commits.committedPause = pauseMark;
  }
}
