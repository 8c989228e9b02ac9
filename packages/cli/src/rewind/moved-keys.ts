import { indexInSorted } from '../model/number-list.ts';
import { type Forecast, marks } from './forecast.ts';

/**
 * Counts the record keys with an event that runs again, and a handled event in another partition of its topic, as after partitions were
 * added. The group reads each partition at its own pace, so their order is unknown.
 */
export function countMovedKeys(forecasts: Iterable<Forecast>): number {
  let count = 0;
  for (const ofTopic of Map.groupBy(forecasts, ({ range }) => range.log.topic).values()) {
    const partitions = [...Map.groupBy(ofTopic, ({ range }) => range.log).values()];
    if (partitions.length === 1) continue;
    const shared = sharedKeys(partitions.map(handledKeys));
    if (shared.length === 0) continue;
    const repeated = ofTopic.map((each) => each.keysWith(marks.selected));
    count += shared.filter((hash) => repeated.some((hashes) => indexInSorted(hashes, hash) !== null)).length;
  }
  return count;
}

/** Returns the distinct hashes of the record keys with a handled event in these ranges. */
function handledKeys(forecasts: readonly Forecast[]): Float64Array {
  const all = merged(forecasts.map((each) => each.keysWith(marks.selected | marks.kept)));
  return all.filter((hash, index) => hash !== all[index - 1]);
}

/** Returns the hashes that are in more than one of these lists, none of which repeats a hash. */
function sharedKeys(lists: readonly Float64Array[]): Float64Array {
  const all = merged(lists);
  return all.filter((hash, index) => hash === all[index + 1] && hash !== all[index - 1]);
}

/** Joins sorted lists into one. */
function merged(lists: readonly Float64Array[]): Float64Array {
  if (lists.length === 1) return lists[0]!;
  const all = new Float64Array(lists.reduce((sum, { length }) => sum + length, 0));
  let end = 0;
  for (const list of lists) {
    all.set(list, end);
    end += list.length;
  }
  return all.sort();
}
