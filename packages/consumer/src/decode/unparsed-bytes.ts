/**
 * `decode: Order.parse` is an easy mistake for `decode: Order`. A function gets the record's bytes, so the schema rejects every value, and
 * its error blames the data. Such a function cannot be told from a correct one, but its error can: it contradicts the value's JSON.
 * The advice is conditional, because a correct function that unwraps an envelope also gets it if only the envelope has a required field.
 */

import { fieldOf } from '@sendonce/foundation';

/** Returns advice to append to a decoder's error if its schema seems to have validated the bytes themselves, and otherwise `''`. */
export function unparsedBytesAdvice(issues: readonly unknown[], bytes: Buffer | null): string {
  try {
    const json: unknown = JSON.parse(String(bytes));
    if (!issues.some((issue) => contradicts(issue, json))) return '';
  } catch {
    return '';
  }
  return '. A decode function gets bytes, not parsed JSON. If you passed Schema.parse as decode, pass the schema itself.';
}

/** Whether an issue of Zod or Valibot asks for an array, a field or a discriminator that the JSON has. */
function contradicts(issue: unknown, json: unknown): boolean {
  const path = [fieldOf(issue, 'path') ?? []].flat();
  if (path.length === 0) return Array.isArray(json) && /^array$/i.test(String(fieldOf(issue, 'expected')));
  const field = path.length === 1 ? fieldOf(json, String(fieldOf(path[0], 'key') ?? path[0])) : undefined;
  if (field === undefined) return false;
  const isMissing =
    fieldOf(issue, 'received') === 'undefined' || String(fieldOf(issue, 'message')).endsWith('received undefined');
  return isMissing || [fieldOf(issue, 'options')].flat().includes(field);
}
