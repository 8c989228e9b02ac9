import type { Runtime } from '@sendonce/foundation';
import type { CancelToken } from '../partition/cancel-token.ts';
import type { Partition } from '../partition/partition.ts';

/**
 * Waits for `ms`, and for as long as the partition is paused. The wait ends early if `isCutShort` returns true after a change of the
 * partition. Resolves with false after a seek or revocation.
 */
export async function backOff(
  ms: number,
  partition: Partition,
  token: CancelToken,
  runtime: Runtime,
  isCutShort?: () => boolean,
): Promise<boolean> {
  const endMs = runtime.monotonicMs() + ms;
  for (let leftMs = ms; leftMs > 0 || partition.isPaused; leftMs = endMs - runtime.monotonicMs()) {
    await partition.wait(leftMs > 0 ? leftMs : undefined);
    if (token.isCancelled) return false;
    if (isCutShort?.()) return true;
  }
  return !token.isCancelled;
}
