import type { createClient } from '@sendonce/client';
import type { Scenario } from '../seeds.testkit.ts';
import { planHolding } from './plan.ts';
import { runHoldingSeed } from './run-seed.ts';

/** The seeds of `npm test`. They pass without patches, and each of `brokenHoldings` fails one of them. */
export const quickSeeds: readonly number[] = [36, 9, 32, 14];

export function holding(createEarlierClient: typeof createClient | null = null): Scenario {
  return {
    run: (db, seed) => runHoldingSeed(db, seed, createEarlierClient),
    plan: (seed) => planHolding(seed, createEarlierClient !== null),
  };
}
