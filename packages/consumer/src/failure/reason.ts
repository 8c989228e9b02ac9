import { causesOf, messageOf, namedMessageOf, withoutCredentials } from '@sendonce/kafka-protocol/common';
import { callback, type FieldReader, optional } from '@sendonce/kafka-protocol/option-reader';
import type { Redactor } from '../model/failure-policy.ts';
import { reasonMax, textOf } from '../observe/error-text.ts';

export interface RedactOptions {
  /**
   * Removes sensitive data from the `parked-error` and `delayed-error` headers, logs and `health()`. Called for the error and for each of its
   * causes, before their texts are shortened. If it throws or returns no string, the message is moved without the reason.
   * @defaultValue no redaction
   */
  readonly redact?: Redactor | undefined;
}

export const redactor: FieldReader<Redactor | undefined> = optional(callback<Redactor>('(text, error) => text'));

const separator = '; caused by: ';

/** Returns the texts of an error and its causes, redacted and with credentials masked. A cause is left out if an outer error already quotes its message. */
export async function reasonsOf(thrown: unknown, redact: Redactor = (text) => text): Promise<string[]> {
  const texts: string[] = [];
  const redacted = new Set<string>();
  for (const error of [thrown, ...causesOf(thrown)]) {
    const message = messageOf(error);
    if (texts.some((text) => text.includes(message))) continue;
    texts.push(namedMessageOf(error));
    try {
      const text: unknown = await redact(texts.at(-1)!, error);
      if (typeof text !== 'string') return ['The reason is withheld: redact returned no string.'];
      if (text !== '') redacted.add(withoutCredentials(text));
    } catch {
      // The redactor's own error is not shown, since it may quote the unredacted text.
      return ['The reason is withheld: redact threw.'];
    }
  }
  return [...redacted];
}

/** Returns a handler's error as one redacted line, for logs and `health()`. */
export async function loggedReasonOf(thrown: unknown, redact: Redactor | undefined): Promise<string> {
  return textOf(redact === undefined ? thrown : joinedReasons(await reasonsOf(thrown, redact), reasonMax));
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
