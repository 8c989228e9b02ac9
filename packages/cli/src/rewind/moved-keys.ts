import { indexInSorted } from '../model/number-list.ts';
import { type Forecast, marks } from './forecast.ts';

/**
 * Counts the record keys with an event that runs again, and a handled event in another partition of its topic, as after partitions were
 * added. The group reads each partition at its own pace, so their order is unknown.
 *
 * @limit Command: `sendonce rewind --again` finds record keys that moved to an added partition only among the partitions that it rewinds.
 * With `--until`, an older event can then overwrite a newer one in another partition. Preview without `--until` first.
 */
export function countMovedKeys(forecasts: Iterable<Forecast>): number {
  let count = 0;
  for (const ofTopic of Map.groupBy(forecasts, ({ range }) => range.log.topic).values()) {
    if (ofTopic.length === 1) continue;
    const shared = sharedKeys(ofTopic.map((each) => each.keysWith(marks.selected | marks.kept)));
    if (shared.length === 0) continue;
    const repeated = ofTopic.map((each) => each.keysWith(marks.selected));
    count += shared.filter((hash) => repeated.some((hashes) => indexInSorted(hashes, hash) !== null)).length;
  }
  return count;
}

/** Returns the hashes that are in more than one of these sorted lists. */
function sharedKeys(lists: readonly Float64Array[]): Float64Array {
  const distinct = lists.map((list) => list.filter((hash, index) => hash !== list[index - 1]));
  const all = new Float64Array(distinct.reduce((sum, { length }) => sum + length, 0));
  let end = 0;
  for (const list of distinct) {
    all.set(list, end);
    end += list.length;
  }
  return all.sort().filter((hash, index) => hash === all[index + 1] && hash !== all[index - 1]);
}
