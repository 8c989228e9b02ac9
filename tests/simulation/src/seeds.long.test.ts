import { expect, test } from 'vitest';
import { withRelays, withRelaysAndNoFailure } from './lease-focus.ts';
import type { RunMode } from './plan.ts';
import { gapsIn } from './report.ts';
import { runRangeInThreads } from './seed-threads.ts';
import { expectNoFailure, freshFrom, watched } from './testkit/seeds.testkit.ts';
import { SpanBalance } from './testkit/span-balance.testkit.ts';

const kinds: { readonly mode: RunMode; readonly seeds: number }[] = [
  { mode: 'clean', seeds: 1000 },
  { mode: 'unclean', seeds: 500 },
  { mode: 'by-name', seeds: 250 },
  { mode: 'wire', seeds: 500 },
  { mode: 'transactions', seeds: 250 },
  { mode: 'slow', seeds: 150 },
];

test.each(kinds)(
  'every guarantee holds on $seeds known seeds and as many fresh ones ($mode), and everything expected is reached',
  async ({ mode, seeds }) => {
    const { coverage } = await expectNoFailure(mode, 0, seeds, runRangeInThreads);
    expect(gapsIn(coverage, mode)).toEqual([]);
    await expectNoFailure(mode, freshFrom, seeds, runRangeInThreads);
  },
  1_200_000,
);

test.each(['clean', 'wire'] as const)(
  'every guarantee holds on fresh seeds in which relays withdraw their records (%s)',
  async (mode) => {
    for (const focus of [withRelays, withRelaysAndNoFailure]) {
      const { failed } = await runRangeInThreads({ from: freshFrom, count: 200, mode, focus, failuresMax: 3 });
      expect(failed).toEqual([]);
    }
  },
  1_200_000,
);

test('the checker waits for a response that was lost just before a long freeze', async () => {
  await expectNoFailure('wire', 175_616_649, 1, runRangeInThreads);
});

test('with telemetry on every guarantee holds too, and every span that starts ends', async () => {
  const spans = new SpanBalance();
  const withTelemetry = watched(() => spans.watch());
  await expectNoFailure('clean', 0, 300, withTelemetry);
  await expectNoFailure('unclean', 0, 60, withTelemetry);
  expect(spans.ended).toBeGreaterThan(10_000);
}, 1_200_000);
