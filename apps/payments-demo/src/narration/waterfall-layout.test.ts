import { expect, it } from 'vitest';
import type { WaterfallRow } from './script.ts';
import { waterfallLines } from './waterfall-layout.ts';

const rows: WaterfallRow[] = [
  { name: 'send', depth: 0, startMs: 0, durationMs: 1_200, hasFailed: false, note: 'retried' },
  { name: 'attempt', depth: 1, startMs: 100, durationMs: 900, hasFailed: true, note: 'timed out' },
  { name: 'attempt', depth: 1, startMs: 1_200, durationMs: 0, hasFailed: false, note: 'the retry' },
];
const drawn = (width: number): string[] => waterfallLines(rows, width).map(({ text }) => text);

it('draws spans on one time axis, with a pattern for a failure and a column for the shortest span', () => {
  expect(drawn(43)).toEqual([
    'send       ████████████  1200 ms  retried',
    '  attempt   ░░░░░░░░░     900 ms  timed out',
    '  attempt             █     0 ms  the retry',
  ]);
});

it('puts durations and notes below the bars when there is no room beside them', () => {
  expect(drawn(23)).toEqual([
    'send       ████████████',
    '  1200 ms, retried',
    '  attempt   ░░░░░░░░░',
    '    900 ms, timed out',
    '  attempt             █',
    '    0 ms, the retry',
  ]);
});

it('keeps to every width that has room for the names', () => {
  for (let width = 15; width <= 100; width += 1) expect(drawn(width).filter((line) => line.length > width)).toEqual([]);
});
