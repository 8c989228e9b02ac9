/**
 * Decides from a partition's stored offset whether a database failover has lost effects, and where the partition resumes. The folder
 * packages/consumer-dedup/src/failover has the overview of all failover checks.
 *
 * After a failover to a lagging replica, the group's offset in Kafka is ahead of the effects in the database, so resuming there would
 * skip the lost messages. Always resuming at the stored offset would be wrong too: it would undo a seek or a group reset. So each commit
 * to Kafka says which offset the database had reached, and in which reading (a consumer's run through the partition from one start or
 * seek to the next, see `partition/reading.ts`). If the database's offset row is behind what the commit says, effects were lost.
 * `from-store.ts` applies these functions when a partition is assigned, and `store/store-watch.ts` while the partition runs.
 *
 * Where a partition resumes in each case:
 * - The consumer died before committing to Kafka: at the stored offset if the group's commit is of the same reading, else at the group's
 *   offset.
 * - The group's offsets expired or were deleted: at the stored offset. Reset the group to read the partition again.
 * - The database lost its last transactions: at the stored offset. Messages that were dead-lettered since then are tried again.
 * - The row vanishes under a running consumer: where the row began if it was created in the last hour of consuming, else at that
 *   consumer's last start or seek.
 * - The partition's leader changed since the group's commit: at the group's offset.
 * - The log was truncated below the stored offset, and the group has no offset: where the logs diverge.
 * - No row exists at assignment: where the row began if it was created in the last hour of consuming, else at the group's offset.
 * - The last messages were dead-lettered, moved to a retry topic or skipped: at the offset after them.
 * - After `seek()` or a group reset: at the requested offset, unless earlier transactions are lost too.
 * - The row belongs to a deleted topic, another group or a former owner, or is otherwise beyond the log end: at the group's offset, else
 *   at `from`.
 *
 * Tables that were created anew would look like an old backup here. `join-check.ts` keeps the consumer from using them.
 */
import type { StoredOffset } from '@sendonce/foundation';
import type { Position } from '../partition/leader-epochs.ts';
import {
  type CommittedReading,
  isOfGroup,
  isOfReading,
  leaderEpochOf,
  ordinalOf,
  type Reading,
} from '../partition/reading.ts';
import type { GroupOffset } from '../partition/start-offsets.ts';

/** Returns the offset at which a partition with a stored offset resumes, or `null` if no position is known. `end` is the end of its log. */
export function storedStart(
  stored: StoredOffset,
  committed: GroupOffset | undefined,
  end: Position,
  groupId: string,
): number | null {
  const storedTo = Number(stored.nextOffset);
  // A stored offset beyond the log end means that the log was truncated. New records may then have lower offsets than the stored one, and
  // resuming at the stored offset would skip them.
  const isInLog = storedTo <= end.offset;
  if (committed === undefined) {
    // The group may have no offset because the topic was deleted and recreated. So the row is used only if it has a topic ID, which the
    // caller has compared with the current one, and only if this group wrote it.
    const isOwn = stored.topicId !== null && isOfGroup(stored, groupId);
    // An offset beyond the log end is usable if the leader has changed, because the new leader then reports where its log diverges.
    return isOwn && (isInLog || hasNewLeader(leaderEpochOf(stored), end)) ? storedTo : null;
  }
  const { offset, reading } = committed;
  if (reading === null) return offset;
  const lost = lostFrom(stored, reading, reading.storedTo, groupId);
  if (lost !== null) return Math.min(lost, offset);
  // If the stored offset and the group's commit have the same reading ID, one consumer wrote both without a seek in between, so resume at
  // the higher one. The group's offset is higher if the last messages were dead-lettered or skipped, which involves no database
  // transaction.
  return isInLog && isOfReading(stored, reading, groupId) ? Math.max(storedTo, offset) : offset;
}

/**
 * Whether the row was stored before the brokers gained topic IDs, and is the one that the group's commit describes. Any other row without
 * a topic ID may be of a deleted topic.
 */
export function predatesTopicIds(stored: StoredOffset, committed: GroupOffset | undefined, groupId: string): boolean {
  const reading = committed?.reading;
  if (stored.topicId !== null || !reading) return false;
  return isOfReading(stored, reading, groupId) || Number(stored.nextOffset) === reading.storedTo;
}

/** Returns the first offset whose effect the database may have lost, given that it had reached `expected`, or `null` if nothing is lost. */
export function lostFrom(
  stored: StoredOffset,
  reading: CommittedReading,
  expected: number,
  groupId: string,
): number | null {
  const storedTo = Number(stored.nextOffset);
  const { movedBack } = reading;
  const isBehind = storedTo < expected;
  if (movedBack === null || storedTo > movedBack.to || isOfReading(stored, reading, groupId))
    return isBehind ? storedTo : null;
  return isBehind || ordinalOf(stored.reader) < movedBack.storedBy ? Math.min(storedTo, movedBack.from) : null;
}

/** Returns the offset to which a running partition, handled up to `position`, must rewind, or `null` if no effect before that is lost. */
export function rewindOffset(
  stored: StoredOffset | undefined,
  reading: Reading,
  position: number,
  groupId: string,
): number | null {
  const { startOffset, storedBefore, created } = reading;
  const expected = Math.min(reading.storedTo, position);
  if (expected <= 0) return null;
  if (stored === undefined) return Math.min(created?.offset ?? startOffset, position);
  const lost = lostFrom(stored, reading, expected, groupId);
  if (lost === null) return null;
  // If the only lost transactions are those since the partition's last start or seek, rewind no further than that point. Messages that the
  // seek skipped then stay skipped.
  return Math.min(lost >= storedBefore ? Math.max(lost, startOffset) : lost, position);
}

/**
 * Whether a later owner of the partition wrote the offset row, which happens if this member was removed from the group and does not know it
 * yet. That owner lowers the stored offset if it processes a message that was skipped before. Such a lower offset is not a loss: a failover
 * can only bring back older rows, and this row's ordinal (the sequence number of its `Reading`) shows that it is newer.
 */
export function isOfLaterOwner(stored: StoredOffset | undefined, reading: CommittedReading, groupId: string): boolean {
  const ordinal = ordinalOf(reading.id);
  return stored !== undefined && isOfGroup(stored, groupId) && ordinal > 0 && ordinalOf(stored.reader) > ordinal;
}

/**
 * Whether the database has lost an effect that it had when the group committed `offset`. A lower offset in the database does not prove a
 * loss by itself: the row may have been lowered after that commit, following a seek or a log truncation.
 */
export function hasLost(stored: StoredOffset, reading: CommittedReading, offset: number, groupId: string): boolean {
  if (isOfLaterOwner(stored, reading, groupId)) return false;
  const expected = isOfReading(stored, reading, groupId) ? Math.min(reading.storedTo, offset) : reading.storedTo;
  return lostFrom(stored, reading, expected, groupId) !== null;
}

/**
 * Returns the start position for `offset`, with the leader epoch that lets the fetcher detect a log truncation below that offset. If the
 * leader has changed since the group's commit, the records after that commit may belong to several leader epochs, and the commit's single
 * epoch cannot validate them. The partition then starts no later than the commit, and messages that were already handled are recognised as
 * duplicates.
 */
export function verifiablePosition(
  offset: number,
  committed: Position | undefined,
  stored: StoredOffset | undefined,
  end: Position,
): Position {
  if (committed === undefined || committed.leaderEpoch < 0) {
    // A seek or a group reset commits an offset without a leader epoch, and means that offset in the current log. So the leader epoch in
    // the database's offset row is not used for such a commit, even if the row has the same offset.
    const isStored = stored !== undefined && Number(stored.nextOffset) === offset && offset !== committed?.offset;
    return { offset, leaderEpoch: isStored ? leaderEpochOf(stored) : -1 };
  }
  const { leaderEpoch } = committed;
  return { offset: hasNewLeader(leaderEpoch, end) ? Math.min(offset, committed.offset) : offset, leaderEpoch };
}

function hasNewLeader(leaderEpoch: number, end: Position): boolean {
  return leaderEpoch >= 0 && leaderEpoch < end.leaderEpoch;
}
