import type { Runtime } from '@sendonce/foundation';
import { crashesIn, decodeMetadata, encodeCommit, heldKeysIn, pauseMarkIn } from '../partition/commit-metadata.ts';
import { limitedTo } from '../partition/metadata/held-keys.ts';
import { newReading, ordinalOf, storeIdOf } from '../partition/reading.ts';

/**
 * Returns the commit after which a partition's next owner delivers every record from `from` on, and every unfinished one before that.
 * As after a seek, the commit begins a new reading: under the old reading's ID, that owner would resume at the database's offset.
 */
export function rewoundCommit(
  committed: number,
  metadata: string | null,
  from: number,
  runtime: Runtime,
): { offset: number; metadata: string } {
  const offset = Math.min(from, committed);
  const { reading: old, ...kept } = decodeMetadata(metadata);
  const reading =
    old && newReading(offset, { ...old, ordinal: ordinalOf(old.id) }, runtime, kept.topicTag ?? '', storeIdOf(old));
  const held = from > committed ? heldKeysIn(metadata, committed) : null;
  const heldKeys = held && limitedTo(held, from);
  const crashes = from >= committed ? crashesIn(metadata, committed) : null;
  const pause = pauseMarkIn(metadata, committed);
  return { offset, metadata: encodeCommit({ ...kept, offset, reading, heldKeys, crashes, pause, blockage: null }) };
}

/** Returns the offset that the deduplicator's database had reached at a commit, or 0 if the commit's metadata does not say. */
export function storedOffsetIn(metadata: string | null): number {
  return decodeMetadata(metadata).reading?.storedTo ?? 0;
}
