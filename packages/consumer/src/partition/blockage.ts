import { errorCodeOf } from '@sendonce/foundation';
import { notYetCode } from './waits.ts';

/**
 * Returns the first error code in the chain of causes, or the first class name if no error has a code. Ignores `MESSAGE_FAILED` wrappers.
 * It also ignores `NOT_YET`, which would make the failure look like a message that is merely not due yet.
 */
export function blockageCodeOf(error: unknown): string | null {
  return errorCodeOf(error, ['MESSAGE_FAILED', notYetCode]);
}
