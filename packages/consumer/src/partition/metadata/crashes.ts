import { extensionIn } from './sections.ts';

/** The crash counts that are stored in a commit's metadata. */
export interface Crashes {
  /**
   * How many owners in a row, including the current one, started at this offset and neither advanced nor gave it up in an orderly way.
   * Beyond three, it rises only when a search for a crashing message runs out of time, so that the next search gets longer.
   */
  readonly starts: number;
  /**
   * For each message offset, how often a process ended while that message ran alone. An attempt is counted before it starts, since
   * a crash leaves no time to count it.
   */
  readonly byOffset: ReadonlyMap<number, number>;
}

const maxOffsets = 10;

/** Encodes the crash counts for the metadata of the commit at offset `committed`. Only the last `maxOffsets` messages are kept. */
export function encodeCrashes({ starts, byOffset }: Crashes, committed: number): number[] {
  return [starts, ...[...byOffset].slice(-maxOffsets).flatMap(([offset, count]) => [offset - committed, count])];
}

/** Parses the crash counts from the metadata of the commit at offset `committed`. Returns `null` if it has none. */
export function crashesIn(metadata: string | null | undefined, committed: number): Crashes | null {
  const [starts, ...rest] = extensionIn(metadata, committed).crashes ?? [];
  if (starts === undefined) return null;
  const byOffset = new Map<number, number>();
  for (let at = 0; at + 1 < rest.length; at += 2) byOffset.set(committed + rest[at]!, rest[at + 1]!);
  return { starts, byOffset };
}
