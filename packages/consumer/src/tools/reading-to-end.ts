import type { ConsumerHealth } from '../health.ts';
import { nameOf } from '../model/topic-partition.ts';

/**
 * Whether a consumer has reached these end offsets. False while it has no partitions: a rebalance
 * is in progress, or other members own them all and it may inherit what they leave.
 */
export function hasReached(ends: ReadonlyMap<string, number>, { partitions }: ConsumerHealth): boolean {
  // A partition that was added since has nothing to wait for.
  const isReached = partitions.every(
    (each) => each.offset !== null && Number(each.offset) >= (ends.get(nameOf(each)) ?? 0),
  );
  return partitions.length > 0 && isReached;
}
