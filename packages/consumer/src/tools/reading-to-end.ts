import type { ConsumerHealth } from '../health.ts';
import { nameOf } from '../model/topic-partition.ts';

/**
 * Whether a consumer has handled everything that lies before these ends, by partition. One that has no partition hasn't: the group is being dealt
 * anew, or others have them all, and it gets what they leave.
 */
export function hasReached(ends: ReadonlyMap<string, number>, { partitions }: ConsumerHealth): boolean {
  // A partition that was added since has nothing that is meant.
  const isReached = partitions.every(
    (each) => each.offset !== null && Number(each.offset) >= (ends.get(nameOf(each)) ?? 0),
  );
  return partitions.length > 0 && isReached;
}
