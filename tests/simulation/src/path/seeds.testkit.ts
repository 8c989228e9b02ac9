import { PGlite } from '@electric-sql/pglite';
import { expect } from 'vitest';
import { Coverage } from '../coverage.ts';
import { planPath } from './plan.ts';
import { runPathSeed } from './run-seed.ts';

/** The seeds of `npm test`. They pass without patches, and each of `brokenPaths` fails one of them. */
export const quickSeeds: readonly number[] = [9, 3, 7, 0, 11];

export async function expectOneEffectEach(seeds: readonly number[]): Promise<Coverage> {
  await using db = await PGlite.create();
  const total = new Coverage();
  for (const seed of seeds) {
    const { violations, coverage } = await runPathSeed(db, seed);
    expect(violations, `seed ${seed}: ${JSON.stringify(planPath(seed))}`).toEqual([]);
    total.merge(coverage.counts);
  }
  return total;
}
