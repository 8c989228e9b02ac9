import type { Runtime } from '@sendonce/foundation';
import type { Partition } from '../partition/partition.ts';
import type { Pass } from '../partition/pass.ts';

/**
 * Waits for `ms`, and for as long as the partition is paused. The wait ends early if `isCutShort` returns true after a change of the
 * partition. Resolves with false after a seek or revocation.
 */
export async function backOff(
  ms: number,
  partition: Partition,
  pass: Pass,
  runtime: Runtime,
  isCutShort?: () => boolean,
): Promise<boolean> {
  const endMs = runtime.monotonicMs() + ms;
  for (let leftMs = ms; leftMs > 0 || partition.isPaused; leftMs = endMs - runtime.monotonicMs()) {
    await partition.wait(leftMs > 0 ? leftMs : undefined);
    if (pass.isCancelled) return false;
    if (isCutShort?.()) return true;
  }
  return !pass.isCancelled;
}
