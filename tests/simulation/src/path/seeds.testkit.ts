import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { PGlite } from '@electric-sql/pglite';
import { expect } from 'vitest';
import { Coverage } from '../coverage.ts';
import type { BrokenRun } from './broken-thread.ts';
import { planPath } from './plan.ts';
import { type PathResult, runPathSeed } from './run-seed.ts';

/** CI runs these seeds. They pass without patches, and each of `brokenPaths` fails one of them. */
export const quickSeeds: readonly number[] = [9, 3, 7, 0, 11, 4, 25, 2];

export interface Scenario {
  run(db: PGlite, seed: number): Promise<PathResult>;
  plan(seed: number): object;
}

export async function expectOneEffectEach(
  seeds: readonly number[],
  { run, plan }: Scenario = { run: runPathSeed, plan: planPath },
): Promise<Coverage> {
  await using db = await PGlite.create();
  const total = new Coverage();
  for (const seed of seeds) {
    const { violations, coverage } = await run(db, seed);
    expect(violations, `seed ${seed}: ${JSON.stringify(plan(seed))}`).toEqual([]);
    total.merge(coverage.counts);
  }
  return total;
}

export async function expectCaught(broken: BrokenRun): Promise<void> {
  const worker = new Worker(new URL('./broken-thread.ts', import.meta.url), {
    workerData: broken,
    execArgv: ['--conditions=@sendonce/source'],
  });
  const [seed] = await once(worker, 'message').finally(() => worker.terminate());
  expect(broken.seeds).toContain(seed);
}
