import { Coverage } from './coverage.ts';
import type { Violation } from './evidence.ts';
import type { Focus, RunMode } from './plan.ts';
import { runSeed, type SeedWatch } from './run-seed.ts';
import { runSlowSeed } from './slow/run-slow.ts';
import { runTransactionSeed } from './transactions/run-transactions.ts';

export interface SeedRange {
  readonly from: number;
  readonly count: number;
  readonly mode: RunMode;
  readonly focus?: Focus;
  /** Give up on the rest after so many failing seeds. */
  readonly failuresMax: number;
}

export interface FailedSeed {
  readonly seed: number;
  readonly violations: readonly Violation[];
}

export interface RangeResult {
  readonly seeds: number;
  readonly failed: readonly FailedSeed[];
  readonly coverage: Coverage;
  readonly records: number;
  readonly steps: number;
}

/** The part of a range's result that travels between threads. */
export type RangeMessage = Omit<RangeResult, 'coverage'> & { readonly counts: readonly (readonly [string, number])[] };

/** Runs the seeds one after the other, in this thread. `watch` creates an observer for each. */
export async function runRange(
  { from, count, mode, focus = {}, failuresMax }: SeedRange,
  watch?: () => SeedWatch,
): Promise<RangeResult> {
  const coverage = new Coverage();
  const failed: FailedSeed[] = [];
  let records = 0;
  let steps = 0;
  let seeds = 0;
  for (; seeds < count && failed.length < failuresMax; seeds++) {
    const seed = from + seeds;
    const result =
      mode === 'transactions'
        ? await runTransactionSeed({ seed, profile: focus.profile })
        : mode === 'slow'
          ? await runSlowSeed({ seed })
          : await runSeed({ seed, mode, focus, ...(watch === undefined ? {} : { watch: watch() }) });
    coverage.merge(result.coverage.counts);
    records += result.records;
    steps += result.steps;
    if (result.violations.length > 0) failed.push({ seed: result.seed, violations: result.violations });
  }
  return { seeds, failed, coverage, records, steps };
}
