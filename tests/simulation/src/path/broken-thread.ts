import { parentPort, workerData } from 'node:worker_threads';
import { PGlite } from '@electric-sql/pglite';
import { patchSources } from '../patched-sources.ts';
import type { BrokenPath } from './broken-paths.ts';

export interface BrokenRun extends BrokenPath {
  readonly scenario: 'path' | 'holding' | 'payouts';
  readonly seeds: readonly number[];
}

/** Loads the packages with patches on their sources, and reports the first seed whose audit has the finding, or `null`. */
const { name, patches, finding, seeds, scenario } = workerData as BrokenRun;
const checkAll = patchSources(name, patches);
const loaders = {
  path: async () => (await import('./run-seed.ts')).runPathSeed,
  holding: async () => (await import('./holding/run-seed.ts')).runHoldingSeed,
  payouts: async () => (await import('./payouts/run-seed.ts')).runPayoutsSeed,
};
const runSeed = await loaders[scenario]();
checkAll();

async function firstFailure(): Promise<number | null> {
  await using db = await PGlite.create();
  for (const seed of seeds) {
    const { violations } = await runSeed(db, seed);
    if (violations.some((violation) => finding.test(violation))) return seed;
  }
  return null;
}

parentPort!.postMessage(await firstFailure());
