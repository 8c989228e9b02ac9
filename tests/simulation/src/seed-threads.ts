import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { Coverage } from './coverage.ts';
import type { FailedSeed, RangeMessage, RangeResult, SeedRange } from './seed-range.ts';

/** Small enough that every thread has work to the end, large enough that handing it out costs nothing. */
const chunkSeeds = 100;

/** Runs the seeds on all cores. `onProgress` is called with how many are done. */
export async function runRangeInThreads(
  range: SeedRange,
  onProgress: (seeds: number) => void = () => {},
): Promise<RangeResult> {
  const coverage = new Coverage();
  const failed: FailedSeed[] = [];
  let records = 0;
  let steps = 0;
  let seeds = 0;
  let next = range.from;
  const end = range.from + range.count;
  const work = async (): Promise<void> => {
    const worker = new Worker(new URL('./seed-thread.ts', import.meta.url));
    try {
      while (next < end && failed.length < range.failuresMax) {
        const from = next;
        const count = Math.min(chunkSeeds, end - from);
        next += count;
        const result = await ask(worker, { ...range, from, count });
        coverage.merge(result.counts);
        failed.push(...result.failed);
        records += result.records;
        steps += result.steps;
        seeds += result.seeds;
        onProgress(seeds);
      }
    } finally {
      await worker.terminate();
    }
  };
  const threads = Math.min(availableParallelism(), Math.ceil(range.count / chunkSeeds));
  await Promise.all(Array.from({ length: threads }, work));
  failed.sort((one, other) => one.seed - other.seed);
  return { seeds, failed, coverage, records, steps };
}

function ask(worker: Worker, range: SeedRange): Promise<RangeMessage> {
  return new Promise((resolve, reject) => {
    worker.once('error', reject);
    worker.once('message', (message: RangeMessage) => {
      worker.off('error', reject);
      resolve(message);
    });
    worker.postMessage(range);
  });
}
