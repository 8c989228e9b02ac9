/** Writes the headers by which a group that reads dead letters tells an event's new failure from a repeated one: see {@link firstCodeHeader}. */
import { firstCodeHeader, laterCodeHeader } from '@sendonce/foundation';
import type { ConsumerMessage } from '../model/message.ts';
import type { Headers } from './own-headers.ts';

export const isFailureCode = ([name]: Headers[number]): boolean => name === firstCodeHeader || name === laterCodeHeader;

/** Returns a dead letter's error code, which is empty if the error had none. Returns `null` if a size limit may have removed the code. */
function codeOf({ headers }: ConsumerMessage): string | null {
  return headers.get('parked-error-code')?.toString() ?? (headers.get('parked-attempts') ? '' : null);
}

/** Returns the header for an event's first replay. A later replay must add none, since the first dead letter may have had another code. */
export function firstCodeOf(letter: ConsumerMessage): Headers {
  const code = codeOf(letter);
  return code === null || letter.headers.get(firstCodeHeader) !== undefined ? [] : [[firstCodeHeader, code]];
}

/** Returns the header that keeps the code of a dead letter in `topic`, when it is dead-lettered in turn. */
export function laterCodeOf(letter: ConsumerMessage, topic: string): Headers {
  const [first, code] = [letter.headers.get(firstCodeHeader)?.toString(), codeOf(letter)];
  return first === undefined || code === null || code === first ? [] : [[laterCodeHeader, `${topic} ${code}`]];
}
