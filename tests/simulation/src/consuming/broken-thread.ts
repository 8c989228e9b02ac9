import { parentPort, workerData } from 'node:worker_threads';
import { type Patch, patchSources } from '../patched-sources.ts';
import type { ConsumingRange } from './seed-range.ts';

export interface PatchedRange extends ConsumingRange {
  readonly name: string;
  readonly patches: readonly Patch[];
}

/** Loads the consumer with patches on its sources, and runs seeds until one notices. */
const { name, patches, ...range } = workerData as PatchedRange;
const checkAll = patchSources(name, patches);

const { runConsumingRange } = await import('./seed-range.ts');
const { seeds, failed } = await runConsumingRange(range);
checkAll();
parentPort!.postMessage({ seeds, failed });
