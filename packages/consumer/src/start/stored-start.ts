import type { EffectOffset } from '../model/deduplicator.ts';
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

// Where a partition resumes:
// - The consumer died before committing to Kafka: the stored offset, if Kafka has its start commit; else the group's.
// - The group's offsets expired or were deleted: the stored offset; reset the group to re-read.
// - The database lost its last transactions: the stored offset; messages dead-lettered since are tried again.
// - The row vanishes under a running consumer: where that consumer started.
// - The leader changed since the group's commit: the group's offset.
// - The log was truncated below the stored offset, and the group has none: where the logs diverge.
// - No row exists at assignment: where the row began, if it was created in the last hour of consuming; else the group's offset.
// - The last messages were dead-lettered, delayed or skipped: the offset after them.
// - `seek()` or a group reset: the requested offset, unless earlier transactions are lost too.
// - The row is of a deleted topic, another group or a former owner, or otherwise beyond the log end: the group's offset, else `from`.

/**
 * Where a partition with a stored offset resumes; `end` is its log end. `null` means that no
 * position is known.
 */
export function storedStart(
  stored: EffectOffset,
  committed: GroupOffset | undefined,
  end: Position,
  groupId: string,
): number | null {
  const storedTo = Number(stored.nextOffset);
  // Otherwise the log was truncated, and records before that offset may be new.
  const isInLog = storedTo <= end.offset;
  if (committed === undefined) {
    // Kafka deletes a group's offsets with their topic, so only an ID shows that this is still the same topic.
    const isOwn = stored.topicId !== null && isOfGroup(stored, groupId);
    // A new leader says where its log diverges.
    return isOwn && (isInLog || hasNewLeader(leaderEpochOf(stored), end)) ? storedTo : null;
  }
  const { offset, reading } = committed;
  if (reading === null) return offset;
  const lost = lostFrom(stored, reading, reading.storedTo, groupId);
  if (lost !== null) return Math.min(lost, offset);
  // The group is ahead if the last messages were dead-lettered or skipped, which involves no
  // database transaction.
  return isInLog && isOfReading(stored, reading, groupId) ? Math.max(storedTo, offset) : offset;
}

/** The first offset whose effect the database may have lost, given that it had reached `expected`. `null` if it has lost nothing. */
export function lostFrom(
  stored: EffectOffset,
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

/** Where a running partition, handled up to `position`, has to read again from. `null` if the database has lost nothing before `position`. */
export function rewindOffset(
  stored: EffectOffset | undefined,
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
  // Only transactions of this reading are lost: what a seek skipped before it stays skipped.
  return Math.min(lost >= storedBefore ? Math.max(lost, startOffset) : lost, position);
}

/**
 * A member may not know yet that it was expelled. The next owner moves the offset back if it processes a message that was skipped
 * before, which is no loss: a failover only brings back rows of earlier readings.
 */
export function isOfLaterOwner(stored: EffectOffset | undefined, reading: CommittedReading, groupId: string): boolean {
  const ordinal = ordinalOf(reading.id);
  return stored !== undefined && isOfGroup(stored, groupId) && ordinal > 0 && ordinalOf(stored.reader) > ordinal;
}

/** Whether the database has lost an effect that the group's commit of `offset` knows of. After a seek or truncation, a row that is newer than the commit may be lower. */
export function hasLost(stored: EffectOffset, reading: CommittedReading, offset: number, groupId: string): boolean {
  if (isOfLaterOwner(stored, reading, groupId)) return false;
  const expected = isOfReading(stored, reading, groupId) ? Math.min(reading.storedTo, offset) : reading.storedTo;
  return lostFrom(stored, reading, expected, groupId) !== null;
}

/**
 * Adds the leader epoch by which a truncation below `offset` is found. If the leader has changed since the group's commit, the partition starts
 * no later than that, and the stored keys suppress what was already handled: one epoch cannot vouch for the several that may lie between.
 */
export function verifiable(
  offset: number,
  committed: Position | undefined,
  stored: EffectOffset | undefined,
  end: Position,
): Position {
  if (committed === undefined || committed.leaderEpoch < 0) {
    // A seek or reset to the same offset refers to the present log.
    const isStored = stored !== undefined && Number(stored.nextOffset) === offset && offset !== committed?.offset;
    return { offset, leaderEpoch: isStored ? leaderEpochOf(stored) : -1 };
  }
  const { leaderEpoch } = committed;
  return { offset: hasNewLeader(leaderEpoch, end) ? Math.min(offset, committed.offset) : offset, leaderEpoch };
}

function hasNewLeader(leaderEpoch: number, end: Position): boolean {
  return leaderEpoch >= 0 && leaderEpoch < end.leaderEpoch;
}
