import { Worker } from 'node:worker_threads';
import type { BrokenProducer } from '../broken-producers.ts';
import type { RunMode } from '../plan.ts';
import type { FailedSeed, SeedRange } from '../seed-range.ts';

export interface BrokenOutcome {
  readonly seeds: number;
  readonly failed: readonly FailedSeed[];
}

/** Runs seeds in a thread of its own, in which the sources are loaded with the patches on, until one notices. */
export function runBroken(
  broken: BrokenProducer,
  { count, mode }: { readonly count: number; readonly mode: RunMode },
): Promise<BrokenOutcome> {
  const range: SeedRange = { from: broken.from ?? 0, count, mode, focus: broken.focus ?? {}, failuresMax: 1 };
  return new Promise((resolve, reject) => {
    const worker = new Worker(new URL('../broken-thread.ts', import.meta.url), {
      workerData: { broken, range },
      execArgv: ['--conditions=@sendonce/source'],
    });
    worker.once('message', resolve);
    worker.once('error', reject);
  });
}
