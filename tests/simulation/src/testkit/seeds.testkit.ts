import { expect } from 'vitest';
import type { RunMode } from '../plan.ts';
import { describeFailure } from '../report.ts';
import type { SeedWatch } from '../run-seed.ts';
import { type RangeResult, runRange, type SeedRange } from '../seed-range.ts';

/** Where fresh seeds begin: another value each time the tests run. */
export const freshFrom = 1_000_000 + Math.floor(Math.random() * 1_000_000_000);

type RunSeeds = (range: SeedRange) => Promise<RangeResult>;

/** Runs the seeds, and fails with what they broke and how to see it again. */
export async function expectNoFailure(
  mode: RunMode,
  from: number,
  count: number,
  run: RunSeeds = runRange,
): Promise<RangeResult> {
  console.log(`simulating ${mode} seeds ${from} to ${from + count - 1}`);
  const result = await run({ from, count, mode, failuresMax: 3 });
  const failures = result.failed.map((failure) => describeFailure(failure, mode, undefined));
  expect(failures.join('\n\n')).toBe('');
  return result;
}

/** One that `watch` observes: see {@link SpanBalance}. */
export const watched =
  (watch: () => SeedWatch): RunSeeds =>
  (range) =>
    runRange(range, watch);
