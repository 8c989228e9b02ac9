import type { ConsumerMessage } from '../model/message.ts';
import type { MovedRecord } from '../model/moved-record.ts';

// Adds and removes the *provenance* headers, which say where and why a moved message failed. A sender may use any header name, even one of
// ours. Its headers stay as they are and ours are appended, so the last header of each name is ours.

export type Headers = MovedRecord['headers'];

/**
 * The names of the provenance headers after their prefix. Every release writes all of them, unless the record would be too large.
 * `error-code` is not among them, since it is written only if the error has a code.
 */
const requiredFields = ['topic', 'partition', 'offset', 'timestamp', 'group', 'attempts', 'error'] as const;
const fields = [...requiredFields, 'error-code'] as const;

export type Provenance = { readonly [Field in (typeof fields)[number]]?: string | undefined };

/** The header that counts a message's replays. It is kept when the message is dead-lettered again. */
export const returnedTimes = 'returned-times';
/** The header which says that a message's `returned-times` header is the sender's own, not our count. The first replay removes it. */
export const notReturned = 'sendonce-not-returned';

/**
 * Appends the provenance headers. If a field is missing and the sender has a header of that name, the field is written as `null`, so that
 * the sender's value is not taken for ours.
 */
export function withProvenance(own: Headers, prefix: string, provenance: Provenance): Headers {
  const added = fields.flatMap((field): Headers => {
    const [name, value] = [`${prefix}${field}`, provenance[field]];
    return value !== undefined || own.some(([each]) => each === name) ? [[name, value ?? null]] : [];
  });
  return [...own, ...added];
}

/** Removes the provenance headers with this prefix. The caller must know that there are some, or a sender's headers would be removed. */
export function withoutProvenance(headers: Headers, prefix: string): Headers {
  return withoutLast(headers, ...fields.map((field) => `${prefix}${field}`));
}

/**
 * Returns whether a message has the complete provenance of an earlier move, and not just a sender's headers with some of the same names.
 */
export function hasProvenance({ headers }: ConsumerMessage, prefix: string): boolean {
  const isComplete = requiredFields.every((field) => headers.get(`${prefix}${field}`) !== undefined);
  const numbers = ['partition', 'offset', 'attempts'].map((field) => String(headers.get(`${prefix}${field}`)));
  return isComplete && numbers.every((text) => /^\d+$/.test(text));
}

/** Removes the last header of each of these names. */
export function withoutLast(headers: Headers, ...names: readonly string[]): Headers {
  const last = names.map((name) => headers.findLastIndex(([each]) => each === name));
  return headers.filter((_, index) => !last.includes(index));
}
