import { parentPort, workerData } from 'node:worker_threads';
import { PGlite } from '@electric-sql/pglite';
import { patchSources } from '../patched-sources.ts';
import type { BrokenPath } from './broken-paths.ts';

/** Loads the packages with patches on their sources, and reports the first seed whose audit has the finding, or `null`. */
const { name, patches, finding, seeds } = workerData as BrokenPath & { readonly seeds: readonly number[] };
const checkAll = patchSources(name, patches);
const { runPathSeed } = await import('./run-seed.ts');
checkAll();

async function firstFailure(): Promise<number | null> {
  await using db = await PGlite.create();
  for (const seed of seeds) {
    const { violations } = await runPathSeed(db, seed);
    if (violations.some((violation) => finding.test(violation))) return seed;
  }
  return null;
}

parentPort!.postMessage(await firstFailure());
