import { expect, test } from 'vitest';
import type { ChaosResult } from './results.ts';
import { summaryTable } from './tables.ts';

const result = (seed: number, lost: number): ChaosResult => ({
  date: '2026-12-02',
  client: 'sendonce',
  seed,
  minutes: 0.5,
  rate: 100,
  audit: {
    sent: 3_000,
    acknowledged: 3_000,
    pending: 0,
    failedNotStored: 0,
    failedUnknown: 0,
    duplicates: 0,
    lost,
    disorder: 0,
    wrongFates: 0,
    latencyMs: { p50: 10, p99: 20, max: 30 },
    longestPauseMs: 40,
  },
  acknowledgedPerSecond: 90 + seed,
  recoveryMs: 100,
  setupWaitMs: 0,
  spans: 6_000,
  openSpans: 0,
  faults: { killed: seed },
});

test('each client has one row, with the sum of its counts', () => {
  const table = summaryTable([result(1, 1), { ...result(1, 7), client: 'kafkajs' }, result(2, 2)]);
  expect(table.split('\n').slice(2)).toEqual([
    '| sendonce | 2 | 6,000 | 6,000 | 0 | 0 | 0 | 3 | 0 | 0 |',
    '| kafkajs | 1 | 3,000 | 3,000 | 0 | 0 | 0 | 7 | 0 | 0 |',
  ]);
});
