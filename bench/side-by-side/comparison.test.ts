import { expect, test } from 'vitest';
import { comparisonTable, type Rates } from './comparison.ts';

const ratesOf = (rates: Record<string, number | null>): Rates =>
  new Map(Object.entries(rates).map(([name, rate]) => [name, rate === null ? null : { recordsPerSecond: rate }]));

test("a ratio is to the case's fastest peer, which is neither our own client nor the probe", () => {
  const cases = new Map([
    ['plain', ratesOf({ probe: 900, before: 300, sendonce: 400, kafkajs: 100, 'kafka-ts': 200 })],
    ['TLS', ratesOf({ before: 40, sendonce: 60, kafkajs: 80, 'kafka-ts': null })],
  ]);
  expect(comparisonTable(cases).split('\n').slice(-4)).toEqual([
    '| kafka-ts | 200 | failed |',
    '| fastest peer | kafka-ts | kafkajs |',
    '| before / fastest peer | 1.50 | 0.50 |',
    '| sendonce / fastest peer | 2.00 | 0.75 |',
  ]);
});
