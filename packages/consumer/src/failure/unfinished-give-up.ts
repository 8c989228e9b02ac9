import type { ErrorCode } from '@sendonce/foundation';
import { UnprocessableError } from '../model/unprocessable-error.ts';

/**
 * Creates the error of an event for which `onGiveUp` may have had an effect. It replaces the handler's error in the dead letter, whose
 * readers would otherwise take the event for one that is not refunded yet.
 */
export function unfinishedGiveUp(cause: unknown): UnprocessableError {
  return new UnprocessableError(
    'onGiveUp may have had an effect, but has not finished the event. A replay runs onGiveUp again, and never handle',
    { code: 'GIVE_UP_UNFINISHED' satisfies ErrorCode, cause },
  );
}
