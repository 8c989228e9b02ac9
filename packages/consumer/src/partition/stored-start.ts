import type { EffectOffset } from '../model/deduplicator.ts';
import { isOfGroup, readerOf } from './reading.ts';
import type { GroupOffset } from './start-offsets.ts';

/** Where a partition goes on of which the database has an offset. `end` is that of its log. `null`: as if nothing were known of it. */
export function storedStart(
  stored: EffectOffset,
  committed: GroupOffset | undefined,
  end: number,
  groupId: string,
): number | null {
  const storedTo = Number(stored.nextOffset);
  // Otherwise the log was cut, and what lies before that offset now may be new.
  const isInLog = storedTo <= end;
  // Kafka forgets a group's offsets with their topic, too: only an id shows that this is still the same one.
  if (committed === undefined)
    return isInLog && stored.topicId !== null && isOfGroup(stored, groupId) ? storedTo : null;
  const { offset, reading } = committed;
  if (reading === null) return offset;
  if (storedTo < reading.storedTo) return Math.min(storedTo, offset);
  // The group is further where the last messages were put aside: they have no transaction.
  return isInLog && stored.reader === readerOf(reading, groupId) ? Math.max(storedTo, offset) : offset;
}
