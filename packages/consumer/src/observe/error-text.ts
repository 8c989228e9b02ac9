import { causesOf, fieldOf, reasonOf, shownMessageOf, withSummary } from '@sendonce/foundation';

export const reasonMax = 500;
const causeMax = 200;
/** If an error has more causes than this, only the outermost ones and the innermost are shown. */
const causesMax = 3;
const namesMax = 20;

/**
 * Returns an error's message and those of its causes as one short line. The texts are shortened, since a handler's error may quote a whole
 * record.
 */
export function textOf(error: unknown): string {
  const message = shownMessageOf(error);
  // An AggregateError often has no message of its own.
  if (message === '') return reasonOf(causeTextsOf(error, reasonMax).join('; ') || error, reasonMax);
  return withCauses(reasonOf(message, reasonMax), error);
}

/** Appends the causes that `text` does not quote yet. */
export function withCauses(text: string, error: unknown): string {
  const parts = [text];
  for (const part of causeTextsOf(error, causeMax)) {
    if (!parts.some((earlier) => earlier.includes(part.slice(0, causeMax)))) parts.push(part);
  }
  parts.splice(causesMax, Math.max(0, parts.length - 1 - causesMax));
  return parts.join('; caused by: ');
}

/** A cause without a message is left out, not printed: it may be a database row, or a request with credentials. */
function causeTextsOf(error: unknown, maxCharacters: number): string[] {
  return causesOf(error).flatMap((cause) => {
    const message = typeof cause === 'string' ? cause : fieldOf(cause, 'message');
    return typeof message === 'string' && message !== '' ? reasonOf(cause, maxCharacters) : [];
  });
}

/** Returns the cause of a request to the deduplicator's store that has timed out. */
export function noResponseError(timeoutMs: number): Error {
  return withSummary(new Error(`no response within ${timeoutMs} ms, or no connection was free`));
}

/** Lists names for one line of the log, and counts those that do not fit. */
export function listed(names: readonly string[]): string {
  const more = names.length > namesMax ? ` and ${names.length - namesMax} more` : '';
  return names.slice(0, namesMax).join(', ') + more;
}
