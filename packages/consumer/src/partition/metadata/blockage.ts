/** The reason why a partition does not advance. It is stored in the offset commit's metadata, where `sendonce status` reads it. */
export interface Blockage {
  /** The standstill's cause, as in `health()`. But in an operator's pause, a failing or waiting message gives `error` or `waiting`. */
  readonly cause: string;
  /**
   * With the cause `error`, the error's code or class name, and never its message, which may quote a record. With `waiting`, the due time
   * in milliseconds since 1970. With `paused`, `OPERATOR` if an operator has paused the partition. In all other cases `null`.
   */
  readonly code: string | null;
  /** The offset of the failing or waiting message, which may be beyond the committed offset. For other causes, the partition's position. */
  readonly offset: number;
  readonly sinceMs: number;
}

const pattern = /(?:^|; )sendonce blocked (\d{1,16}) (\d{1,15}) ([a-z-]{1,30})(?: ([\w.-]{1,60}))?$/;

export function withBlockage(metadata: string, blockage: Blockage | null): string {
  if (blockage === null) return metadata;
  const { offset, sinceMs, cause, code } = blockage;
  return `${metadata}${metadata && '; '}sendonce blocked ${offset} ${sinceMs} ${cause}${code === null ? '' : ` ${code}`}`;
}

export const withoutBlockage = (metadata: string | null): string | null => metadata?.replace(pattern, '') ?? null;

/** Parses the blockage from commit metadata. Returns `null` if the metadata has none. */
export function blockageIn(metadata: string | null): Blockage | null {
  const [, offset, sinceMs, cause, code = null] = pattern.exec(metadata ?? '') ?? [];
  return cause === undefined ? null : { cause, code, offset: Number(offset), sinceMs: Number(sinceMs) };
}
