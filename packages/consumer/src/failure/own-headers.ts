import type { ConsumerMessage } from '../model/message.ts';
import type { MovedRecord } from '../model/moved-record.ts';

// Adds and removes the *provenance* headers, which say where and why a moved message failed. The message's original producer may use any
// header name, even one of these. Its headers stay as they are and the provenance headers are appended, so the last header of each name is
// the one that sendonce wrote.

export type Headers = MovedRecord['headers'];

/**
 * The names of the provenance headers, without their prefix. Every release of sendonce writes all of them, unless the record would be too
 * large. `error-code` is not among them, since it is written only if the error has a code.
 */
const requiredFields = ['topic', 'partition', 'offset', 'timestamp', 'group', 'attempts', 'error'] as const;
const fields = [...requiredFields, 'error-code'] as const;

export type Provenance = { readonly [Field in (typeof fields)[number]]?: string | undefined };

/** The header that counts a message's replays. It is kept when the message is dead-lettered again. */
export const returnedTimes = 'returned-times';
/**
 * The header which says that a message's `returned-times` header was set by its original producer, and is not a count of replays. The first
 * replay removes this header.
 */
export const notReturned = 'sendonce-not-returned';

/**
 * Appends the provenance headers. If `provenance` lacks a field and the message already has a header of that name, a header with the value
 * `null` is appended, so that the existing value is not mistaken for provenance.
 */
export function withProvenance(own: Headers, prefix: string, provenance: Provenance): Headers {
  const added = fields.flatMap((field): Headers => {
    const [name, value] = [`${prefix}${field}`, provenance[field]];
    return value !== undefined || own.some(([each]) => each === name) ? [[name, value ?? null]] : [];
  });
  return [...own, ...added];
}

/**
 * Removes the provenance headers with this prefix. The caller must know that the message has them: otherwise headers of the same names from
 * the message's original producer would be removed.
 */
export function withoutProvenance(headers: Headers, prefix: string): Headers {
  return withoutLast(headers, ...fields.map((field) => `${prefix}${field}`));
}

/**
 * Returns whether a message has the complete provenance of an earlier move, and not just headers from its original producer that have some
 * of the same names.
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
