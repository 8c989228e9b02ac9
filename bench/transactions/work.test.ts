import { expect, test } from 'vitest';
import { inTurn, readPrices } from './work.ts';

test('a client’s output line is parsed into its median, p99 and records per second', () => {
  const turns = Array.from({ length: 100 }, (_, index) => (index === 7 ? 50_000 : 1_000));
  expect(readPrices(`plain 10 ${turns.join(' ')}\n`)).toEqual([
    { way: 'plain', size: 10, medianMs: 1, p99Ms: 50, recordsPerSecond: 1_000 / 0.149 },
  ]);
});

test('in as many rounds as there are clients, each has every position once', () => {
  expect([0, 1, 2, 3].map((round) => inTurn(['a', 'b', 'c'], round).join(''))).toEqual(['abc', 'bca', 'cab', 'abc']);
});
