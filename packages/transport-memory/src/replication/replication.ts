import type { PartitionMember } from './partition-member.ts';

// See rule M6.
/**
 * A follower copies the leader's bytes and builds its own producer state. Stored batches are immutable, so the
 * logs share them.
 */
export function copyFromLeader(follower: PartitionMember, leader: PartitionMember): void {
  const from = leader.replica;
  const to = follower.replica;
  const { logStartOffset, compactedUpTo } = from.log;
  const { logEndOffset } = to.log;
  const [next] = from.log.batchesFrom(Math.max(logEndOffset, logStartOffset));
  // The next batch was deleted, or the empty follower's offset is not a batch boundary on the leader.
  const isApart = next === undefined ? logEndOffset < logStartOffset : next.baseOffset !== logEndOffset;
  if (logEndOffset < compactedUpTo) {
    // Compaction may have removed tombstones and markers that the follower lacks, so it copies the whole log.
    const [first] = from.log.batches();
    to.restartAt(Math.min(first?.baseOffset ?? logStartOffset, logStartOffset));
    to.log.compactedUpTo = compactedUpTo;
  } else if (isApart) to.restartAt(next?.baseOffset ?? logStartOffset);
  for (const batch of from.log.batchesFrom(to.log.logEndOffset)) to.append(batch);
  to.highWatermark = Math.min(to.log.logEndOffset, from.highWatermark);
  to.deleteBefore(logStartOffset);
}

/**
 * Truncates the follower to its new leader's log, epoch by epoch from the newest (KIP-101, KIP-279). Returns the number
 * of records removed.
 */
export function truncateToLeader(follower: PartitionMember, leader: PartitionMember): number {
  const own = follower.replica.log;
  const endBefore = own.logEndOffset;
  for (;;) {
    const epoch = own.latestLeaderEpoch;
    if (epoch < 0) break;
    const shared = leader.replica.log.endOfEpoch(epoch);
    const ownEnd = own.endOfEpoch(shared.leaderEpoch).endOffset;
    follower.replica.truncateTo(Math.min(shared.endOffset, ownEnd));
    if (shared.leaderEpoch === epoch) break;
  }
  // An empty log has no epoch to compare but may still end past the leader's, so it is reset.
  const { logStartOffset, logEndOffset } = leader.replica.log;
  if (own.logEndOffset > logEndOffset) follower.replica.restartAt(logStartOffset);
  return Math.max(0, endBefore - own.logEndOffset);
}
