import { joinedReasons, reasonsOf } from '@sendonce/foundation';
import { callback, type FieldReader, optional } from '@sendonce/foundation/option-reader';
import type { Redactor } from '../model/failure-policy.ts';
import { reasonMax, textOf } from '../observe/error-text.ts';

export interface RedactOptions {
  /**
   * Removes sensitive data from the text of a handler's error.
   *
   * Credentials, and the values that common libraries quote, are masked anyway. Use it for what your own errors quote.
   *
   * The function is called for the error and for each of its causes, before their texts are shortened. Its result goes into the headers
   * `parked-error` and `delayed-error`, and into logs and spans. If it throws or returns no string, the event is moved
   * without the text.
   *
   * The error's `code` is written unchanged, and hooks still get the original error.
   * @defaultValue no redaction
   * @see docs/reference/retries-and-replays.md#personal-data-in-errors
   */
  readonly redact?: Redactor | undefined;
}

export const redactor: FieldReader<Redactor | undefined> = optional(callback<Redactor>('(text, error) => text'));

/** Returns a handler's error as one redacted line, for logs. */
export async function loggedReasonOf(thrown: unknown, redact: Redactor | undefined): Promise<string> {
  return textOf(redact === undefined ? thrown : joinedReasons(await reasonsOf(thrown, redact), reasonMax));
}
