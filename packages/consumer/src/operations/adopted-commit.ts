import { decodeMetadata, withReading } from '../partition/commit-metadata.ts';
import { storeIdOf, withStoreId } from '../partition/reading.ts';

/** Returns the ID of the store with which a commit was made, or `null` if its metadata does not say. */
export function storeIdOfCommit(metadata: string | null): string | null {
  return storeIdOf(decodeMetadata(metadata).reading);
}

/**
 * Returns a commit's metadata under another store ID. It still says how far the database had got, so the next owner notices the effects
 * that a restore has lost. It no longer says that the offset's row is new, or empty tables would have the partition read again.
 */
export function adoptedCommit(metadata: string, storeId: string): string {
  const { reading } = decodeMetadata(metadata);
  if (reading === null) return metadata;
  return withReading(metadata, { ...reading, id: withStoreId(reading.id, storeId), created: null });
}
