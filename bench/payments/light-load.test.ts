import { expect, test } from 'vitest';
import { randomArrivals, saturate } from './callers.ts';
import { latenciesOf } from './invoices.ts';
import { lightTable } from './light-report.ts';
import type { TurnFigures } from './load.ts';

function rowsOf(...turns: Partial<TurnFigures>[]): string[] {
  const usual = { seconds: 30, events: 0, latenciesMs: [], roundTrips: 10, statements: 20, nodeCpuSeconds: 0.004 };
  const results = turns.map((turn) => ({ label: 'a', instances: 1, turns: [{ ...usual, ...turn } as TurnFigures] }));
  return lightTable(results).split('\n').slice(2);
}

test('an idle service’s costs are shown for one minute, and compared with the first service’s', () => {
  expect(rowsOf({ postgresCpuSeconds: 0.1 }, { postgresCpuSeconds: 0.3 })).toEqual([
    '| a | 1 | 20.0 | 40.0 | 8 | 200 | 1.00 |',
    '| a | 1 | 20.0 | 40.0 | 8 | 600 | 3.00 |',
  ]);
});

test('with orders, the table shows their latencies, and the costs for one event', () => {
  expect(rowsOf({ events: 5, latenciesMs: [120, 4, 6, 5, 7], postgresCpuSeconds: 0.01 })).toEqual([
    '| a | 1 | 5 | 6.0 | 120 | 2.0 | 4.0 | 800 | 2,000 | 1.00 |',
  ]);
});

test('random arrivals are in order, and as many as the rate says', () => {
  const draws = [0.75, 0.25, 0.5];
  expect(randomArrivals(2, 1_500, () => draws.shift()!)).toEqual([375, 750, 1_125]);
  expect(randomArrivals(0, 1_500, Math.random)).toEqual([]);
});

test.each([0, 3, 20])('a burst of %i has exactly that many orders', async (events) => {
  let ordered = 0;
  await saturate(async () => void ordered++, 0, events);
  expect(ordered).toBe(events);
});

test.each([
  ['an order without an invoice', { id: 'b', ms: null }, '1 unmatched'],
  ['an order with two invoices', { id: 'a', ms: 7 }, '1 repeated'],
])('%s fails the run', async (_, row, problem) => {
  const observer = { query: async () => ({ rows: [{ id: 'a', ms: 5 }, row] }) };
  await expect(latenciesOf(observer as never, 2)).rejects.toThrow(problem);
});
