import { errorCodeOf } from '@sendonce/foundation';
import { notYetCode } from './waits.ts';

/**
 * Returns the first error code in the chain of causes, or the first class name if no error has a code. Ignores `MESSAGE_FAILED` wrappers.
 * It never returns the code of a wait, which would hide the failure.
 */
export function blockageCodeOf(error: unknown): string | null {
  return errorCodeOf(error, ['MESSAGE_FAILED', notYetCode]);
}
