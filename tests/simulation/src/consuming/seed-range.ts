import { Coverage } from '../coverage.ts';
import type { Violation } from '../evidence.ts';
import type { ConsumingMode } from './plan.ts';
import { runConsumingSeed } from './run-seed.ts';

export interface ConsumingRange {
  readonly from: number;
  readonly count: number;
  readonly mode: ConsumingMode;
  /** If set, only a seed that violates this property counts as failed. */
  readonly property?: string | undefined;
  /** See {@link ConsumingRun}. */
  readonly isOnWire?: boolean;
  readonly variant?: number | undefined;
}

export interface ConsumingRangeResult {
  readonly seeds: number;
  /** The first seed that failed. */
  readonly failed: { readonly seed: number; readonly violations: readonly Violation[] } | null;
  readonly coverage: Coverage;
}

/** Runs seeds one after the other, up to the first that fails. */
export async function runConsumingRange({
  from,
  count,
  mode,
  property,
  isOnWire = false,
  variant,
}: ConsumingRange): Promise<ConsumingRangeResult> {
  const coverage = new Coverage();
  for (let index = 0; index < count; index++) {
    const result = await runConsumingSeed(from + index, mode, { isOnWire, variant });
    coverage.merge(result.coverage.counts);
    const { seed, violations } = result;
    if (violations.some((each) => property === undefined || each.property === property))
      return { seeds: index + 1, failed: { seed, violations }, coverage };
  }
  return { seeds: count, failed: null, coverage };
}
