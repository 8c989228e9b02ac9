import type { Scenario } from '../seeds.testkit.ts';
import { planPayouts } from './plan.ts';
import { runPayoutsSeed } from './run-seed.ts';

/** CI runs these seeds. They pass without patches, and each of `brokenPayouts` fails one of them. */
export const quickSeeds: readonly number[] = [11, 0, 16, 9, 7, 4];

export const payouts: Scenario = { run: runPayoutsSeed, plan: planPayouts };
