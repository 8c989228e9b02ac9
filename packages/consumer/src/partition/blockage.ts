import { causesOf, fieldOf } from '@sendonce/foundation';
import { isBlockageCode } from './commit-metadata.ts';
import { notYetCode } from './waits.ts';

/**
 * Returns the first error code in the chain of causes, or the first class name if no error has a code. Ignores `MESSAGE_FAILED` wrappers.
 * It never returns the code of a wait, which would hide the failure.
 */
export function blockageCodeOf(error: unknown): string | null {
  const chain = [error, ...causesOf(error)].filter((each) => fieldOf(each, 'code') !== 'MESSAGE_FAILED');
  const candidates = ['code', 'name'].flatMap((field) => chain.map((each) => fieldOf(each, field)));
  return candidates.filter(isBlockageCode).find((code) => code !== notYetCode) ?? null;
}
