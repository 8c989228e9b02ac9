import { expect, test } from 'vitest';
import { bars } from './bars.ts';
import type { Load } from './load.ts';
import type { Row } from './report.ts';

const row = (recordsPerSecond: number, latencyUs?: number): Row => ({
  recordsPerSecond,
  ...(latencyUs === undefined ? {} : { latencyUs }),
});

test('a target is reported with its ratio where both sides were measured', () => {
  const rows = new Map<Load, ReadonlyMap<string, Row>>([
    [
      '2000',
      new Map([
        ['sendonce', row(700)],
        ['probe', row(1_000)],
        ['kafka-ts', row(141)],
      ]),
    ],
    [
      '1',
      new Map([
        ['sendonce', row(900, 111)],
        ['probe', row(1_000, 100)],
      ]),
    ],
    ['enqueue', new Map([['sendonce', row(1_000)]])],
  ]);
  expect(bars(rows, 3)).toEqual(['holds     send(), 2,000 callers: at least 1.5 × kafka-ts (4.96)']);
  expect(bars(rows, 1)).toEqual([
    'holds     send(), 2,000 callers: at least 70 % of the probe (0.70)',
    'NOT HELD  send(), 2,000 callers: at least 5 × kafka-ts (4.96)',
    'NOT HELD  one caller: median latency within 10 % of the probe (0.90)',
  ]);
});
