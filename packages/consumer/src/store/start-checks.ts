import type { ResolvedOptions } from '../options.ts';
import { mayTakeOver } from './namespace-watch.ts';
import { forget, joinNeighbours, namedTopicsOf, type Origin } from './neighbours.ts';
import { refusePaddedGroup } from './padded-group.ts';

/**
 * Checks that a connected consumer neither takes events from another one nor repeats them, before it joins its group. Resolves with the
 * function to call when the consumer begins to close.
 */
export async function checkNeighbours(options: ResolvedOptions, { client, decoderOf }: Origin): Promise<() => void> {
  const watch = options.dedup?.watchGroup?.(options.groupId, namedTopicsOf(options));
  watch?.declare?.({ isStarting: true, mayTakeOver: mayTakeOver(options) });
  const neighbour = { options, client, decoderOf, store: watch?.store };
  try {
    await joinNeighbours(neighbour);
    await refusePaddedGroup(options);
    await watch?.checkStart?.(options.runtime);
    return () => forget(neighbour);
  } catch (error) {
    forget(neighbour);
    throw error;
  } finally {
    watch?.close();
  }
}
