import type { Runtime } from '@sendonce/kafka-protocol/common';

const issued = new WeakMap<Runtime, number>();

/** Distinct for each cluster, yet repeatable with a seed or a simulated clock. It leaves the random source to the cluster's own draws. */
export function newClusterId(runtime: Runtime, seed: number | undefined): string {
  const count = (issued.get(runtime) ?? 0) + 1;
  issued.set(runtime, count);
  return `memory-${Math.floor(seed ?? runtime.wallClockMs()).toString(36)}-${count}`;
}
