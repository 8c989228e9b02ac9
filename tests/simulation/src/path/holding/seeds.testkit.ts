import type { Scenario } from '../seeds.testkit.ts';
import { planHolding } from './plan.ts';
import { runHoldingSeed } from './run-seed.ts';
import type { EarlierRelease } from './world.ts';

/**
 * CI runs these seeds. They pass without patches, and each of `brokenHoldings` fails one of them. The last two have several failovers under
 * a running owner, so that a change in timing is unlikely to let all those miss the owner's check.
 */
export const quickSeeds: readonly number[] = [36, 9, 32, 245, 14, 21, 486, 550];

export function holding(earlier: EarlierRelease | null = null): Scenario {
  return {
    run: (db, seed) => runHoldingSeed(db, seed, earlier),
    plan: (seed) => planHolding(seed, earlier !== null),
  };
}
