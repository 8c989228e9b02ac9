import { causesOf, fieldOf } from '../model/thrown.ts';

/** Why a partition does not advance. It is committed with the offset, where `sendonce status` can read it. */
export interface Blockage {
  /** A standstill's cause, as in `health()`. */
  readonly cause: string;
  /** The code or class of the error. Never its message, which may quote a record. */
  readonly code: string | null;
  /** The failing message's, which with `concurrency` or batches may be past the commit. */
  readonly offset: number;
  readonly sinceMs: number;
}

const pattern = /(?:^|; )sendonce blocked (\d{1,16}) (\d{1,15}) ([a-z-]{1,30})(?: ([\w.-]{1,60}))?$/;

const isBlockageCode = (code: unknown): code is string => typeof code === 'string' && /^[\w.-]{1,60}$/.test(code);

export function withBlockage(metadata: string, blockage: Blockage | null): string {
  if (blockage === null) return metadata;
  const { offset, sinceMs, cause, code } = blockage;
  return `${metadata}${metadata && '; '}sendonce blocked ${offset} ${sinceMs} ${cause}${code === null ? '' : ` ${code}`}`;
}

export const withoutBlockage = (metadata: string | null): string | null => metadata?.replace(pattern, '') ?? null;

/** `null` unless this commit metadata reports one. */
export function blockageIn(metadata: string | null): Blockage | null {
  const [, offset, sinceMs, cause, code = null] = pattern.exec(metadata ?? '') ?? [];
  return cause === undefined ? null : { cause, code, offset: Number(offset), sinceMs: Number(sinceMs) };
}

/** The outermost code, or else class, of what the handler threw or the consumer ran into. */
export function blockageCodeOf(error: unknown): string | null {
  const chain = [error, ...causesOf(error)].filter((each) => fieldOf(each, 'code') !== 'MESSAGE_FAILED');
  return ['code', 'name'].flatMap((field) => chain.map((each) => fieldOf(each, field))).find(isBlockageCode) ?? null;
}
