/** A message that an operator has told the consumer to skip. */
export interface Skip {
  readonly offset: number;
  /** The record's timestamp. It distinguishes the record from another at the same offset after a log truncation or in a recreated topic. */
  readonly timestamp: number;
  readonly skippedAtMs: number;
}

/** The number of skips that fit in a commit's metadata. */
const maxSkips = 80;
const prefix = 'sendonce skips ';

/** Encodes skips, given oldest first, as commit metadata. If there are too many, the oldest are left out. */
export function encodeSkips(skips: readonly Skip[]): string {
  const entries = skips
    .slice(-maxSkips)
    .map(({ offset, timestamp, skippedAtMs }) => `${offset}:${timestamp}:${skippedAtMs}`);
  return prefix + entries.join(' ');
}

export function skipsIn(metadata: string | null | undefined): Skip[] {
  const entries = metadata?.startsWith(prefix) ? metadata.matchAll(/ (\d{1,16}):(-?\d{1,16}):(\d{1,16})/g) : [];
  return Array.from(entries, ([, offset, timestamp, skippedAtMs]) => ({
    offset: Number(offset),
    timestamp: Number(timestamp),
    skippedAtMs: Number(skippedAtMs),
  }));
}
