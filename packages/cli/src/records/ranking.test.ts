import { expect, test } from 'vitest';
import { Arrivals } from './arrivals.ts';
import { latestAmong, ranked } from './ranking.ts';

const nowMs = 100_000;

/** Each partition is its records' timestamps in seconds, of which 100 is now. Returns the chosen `PARTITION:OFFSET`s in their own order. */
function chosen(partitions: readonly (readonly number[])[], limit: number): string[] {
  const all = partitions.map((own, partition) =>
    ranked(
      own.map((seconds, offset) => ({ partition, offset, timestamp: seconds * 1_000, arrival: 0 })),
      nowMs,
    ),
  );
  const atOnce = latestAmong(all.flat(), limit);
  for (const order of [all, all.toReversed()])
    expect(order.reduce((kept, own) => latestAmong(kept.concat(own), limit), [])).toEqual(atOnce);
  return atOnce.map(({ record }) => `${record.partition}:${record.offset}`).sort();
}

const series = (first: number): number[] => [first, first + 1, first + 2, first + 3];

test('timestamps decide, and a record is as new as those before it', () => {
  expect(chosen([[1, 5, 2], series(1)], 3)).toEqual(['0:1', '0:2', '1:3']);
});

test('partitions that end in the future get half of the list, or what the others leave', () => {
  expect(chosen([series(400), series(90)], 4)).toEqual(['0:2', '0:3', '1:2', '1:3']);
  expect(chosen([series(400), [99]], 4)).toEqual(['0:1', '0:2', '0:3', '1:0']);
  expect(chosen([series(400), series(500), series(600), [99]], 1)).toEqual(['3:0']);
});

test('a fast clock does not hide one that is less fast', () => {
  expect(chosen([series(900), series(110)], 2)).toEqual(['0:3', '1:3']);
});

test('a future timestamp does not lift the records after it', () => {
  expect(chosen([[900, 1, 2], series(90)], 2)).toEqual(['1:2', '1:3']);
  expect(chosen([[...series(900), 99], series(90)], 2)).toEqual(['0:4', '1:3']);
});

test('a record keeps its arrival while it is listed, and is new until its partition has been read', () => {
  const arrivals = new Arrivals();
  const of = (partition: number, offset: number, end = 9): number => arrivals.of({ partition, offset }, end);
  expect(of(0, 4)).toBe(0);
  arrivals.advance(new Map([[0, 5]]), []);
  expect([of(0, 4), of(0, 5), of(1, 0)]).toEqual([0, 1, 1]);
  arrivals.advance(new Map([[0, 6]]), [{ partition: 0, offset: 5, arrival: 1 }]);
  expect([of(0, 5), of(0, 6), of(1, 0)]).toEqual([1, 2, 2]);
  expect(of(0, 0, 1), 'in a recreated topic').toBe(2);
});
