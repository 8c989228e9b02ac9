import { reasonOf } from '@sendonce/foundation';

/** The command's own errors end with advice, so they may be longer than a log line. */
const maxCharacters = 2_000;

/** Returns an error's text without its full stop, for use inside a sentence. */
export function clauseOf(error: unknown): string {
  return reasonOf(error, maxCharacters).replace(/\.$/, '');
}
