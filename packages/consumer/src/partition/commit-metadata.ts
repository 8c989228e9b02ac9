import { type CommittedReading, metadataOf, readingIn } from './reading.ts';

/**
 * What the consumer keeps with a committed offset. Format 1 has the reading alone; format 2 may append `sendonce partitions N`, after `; `
 * where there is a reading.
 */
export interface CommitMetadata {
  readonly reading: CommittedReading | null;
  /** How many partitions the topic had when the group started on it. `null` unless that mattered, as with `from: 'latest'`. */
  readonly initialCount: number | null;
}

export function encodeMetadata({ reading, initialCount }: CommitMetadata): string {
  const parts = [metadataOf(reading), initialCount === null ? '' : `sendonce partitions ${initialCount}`];
  return parts.filter((part) => part !== '').join('; ');
}

/** Ignores the metadata of other clients and tools. */
export function decodeMetadata(metadata: string | null): CommitMetadata {
  const found = /(?:^|; )sendonce partitions (\d{1,9})$/.exec(metadata ?? '');
  return {
    reading: readingIn(found === null ? metadata : found.input.slice(0, found.index)),
    initialCount: found === null ? null : Number(found[1]),
  };
}
