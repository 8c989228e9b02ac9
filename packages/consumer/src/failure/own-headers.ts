import type { ConsumerMessage } from '../model/message.ts';
import type { MovedRecord } from '../model/moved-record.ts';

// A sender may use any header name, also one of ours. Its headers stay as they are and ours follow them, so the last of a name is ours.

export type Headers = MovedRecord['headers'];

/** What follows the prefix. Every release writes these, unless the record is too large; the code only if the error has one. */
const requiredFields = ['topic', 'partition', 'offset', 'timestamp', 'group', 'attempts', 'error'] as const;
const fields = [...requiredFields, 'error-code'] as const;

export type Provenance = { readonly [Field in (typeof fields)[number]]?: string | undefined };

/** Counts a message's replays. It is kept when the message is dead-lettered again. */
export const returnedTimes = 'returned-times';
/** Until a message's first replay, says that its `returned-times` header is the sender's. */
export const notReturned = 'sendonce-not-returned';

/** Appends provenance. A field that is left out is written as `null` if the sender's header would be taken for it. */
export function withProvenance(own: Headers, prefix: string, provenance: Provenance): Headers {
  const added = fields.flatMap((field): Headers => {
    const [name, value] = [`${prefix}${field}`, provenance[field]];
    return value !== undefined || own.some(([each]) => each === name) ? [[name, value ?? null]] : [];
  });
  return [...own, ...added];
}

/** For headers that are known to have provenance with this prefix. */
export function withoutProvenance(headers: Headers, prefix: string): Headers {
  return withoutLast(headers, ...fields.map((field) => `${prefix}${field}`));
}

/** Whether a message has the provenance of an earlier move, and not just some of its names. */
export function hasProvenance({ headers }: ConsumerMessage, prefix: string): boolean {
  const isComplete = requiredFields.every((field) => headers.get(`${prefix}${field}`) !== undefined);
  const numbers = ['partition', 'offset', 'attempts'].map((field) => String(headers.get(`${prefix}${field}`)));
  return isComplete && numbers.every((text) => /^\d+$/.test(text));
}

export function withoutLast(headers: Headers, ...names: readonly string[]): Headers {
  const last = names.map((name) => headers.findLastIndex(([each]) => each === name));
  return headers.filter((_, index) => !last.includes(index));
}
