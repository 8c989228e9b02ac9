import { causesOf, fieldOf } from '../errors/thrown.ts';
import { masked } from './masked.ts';
import { shownCauseOf, shownMessageOf } from './shown-message.ts';

const separator = '; caused by: ';

/** Returns the texts of an error and its causes, not masked yet. A cause is left out if an outer error already quotes its message. */
export function errorTextsOf(thrown: unknown): { readonly error: unknown; readonly text: string }[] {
  const texts: { error: unknown; text: string }[] = [];
  for (const error of [thrown, ...causesOf(thrown)]) {
    const message = error === thrown ? shownMessageOf(error) : shownCauseOf(error);
    if (!texts.some(({ text }) => text.includes(message))) texts.push({ error, text: named(message, error) });
  }
  return texts;
}

/** Puts an error's name before its message, as `String(error)` does. */
function named(message: string, thrown: unknown): string {
  const name = fieldOf(thrown, 'name');
  const isError = typeof name === 'string' && fieldOf(thrown, 'message') !== undefined;
  return isError ? [name, message].filter((part) => part !== '').join(': ') : message;
}

/** Returns the texts of an error and its causes, redacted and masked. */
export async function reasonsOf(
  thrown: unknown,
  redact: (text: string, error: unknown) => string | Promise<string> = (text) => text,
): Promise<string[]> {
  const redacted = new Set<string>();
  for (const { error, text: raw } of errorTextsOf(thrown)) {
    try {
      const text: unknown = await redact(raw, error);
      if (typeof text !== 'string') return ['The reason is withheld: redact returned no string.'];
      if (text !== '') redacted.add(masked(text));
    } catch {
      // The redactor's own error is not shown, since it may quote the unredacted text.
      return ['The reason is withheld: redact threw.'];
    }
  }
  return [...redacted];
}

/**
 * Joins the texts of an error and its causes within `max` characters. The longest are shortened first, so that an error that quotes a long
 * query does not push out its cause.
 */
export function joinedReasons(reasons: readonly string[], max: number): string {
  // If there is no room for all texts, the outermost error and the innermost cause are kept, since they say most.
  const kept =
    reasons.length * (separator.length + 10) > max
      ? reasons.filter((_, at) => at === 0 || at === reasons.length - 1)
      : reasons;
  let room = max - separator.length * (kept.length - 1);
  let share = room;
  for (const [index, length] of kept
    .map((text) => text.length)
    .sort((a, b) => a - b)
    .entries()) {
    share = Math.floor(room / (kept.length - index));
    if (length > share) break;
    room -= length;
  }
  return kept
    .map((text) => (text.length > share ? `${text.slice(0, share - 1)}…` : text))
    .join(separator)
    .toWellFormed();
}
