import { causesOf, fieldOf } from '@sendonce/foundation';
import { isBlockageCode } from './commit-metadata.ts';

/**
 * Returns the first error code in the chain of causes, or the first class name if no error has a code. Ignores `MESSAGE_FAILED` wrappers.
 */
export function blockageCodeOf(error: unknown): string | null {
  const chain = [error, ...causesOf(error)].filter((each) => fieldOf(each, 'code') !== 'MESSAGE_FAILED');
  return ['code', 'name'].flatMap((field) => chain.map((each) => fieldOf(each, field))).find(isBlockageCode) ?? null;
}
