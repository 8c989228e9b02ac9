// Finds the type of an event, which the commands show as its title while the rest of its value stays hidden.
//
// A header is not hidden, so CloudEvents' `ce_type` is taken as it is. A value's field `type` is part of what is hidden, and on another
// team's topic it may hold anything: a sentence, an address, an ID or a ciphertext. It is therefore taken only if it looks like a name from
// a program. No codec runs, so an encrypted or binary value gives no type.
//
// @limit Event types: a field `type` that holds one word of business data, such as `savings`, is shown as the event's type. Send the
// event's type in the header `ce_type`, and the field is not read.

import type { DecodedRecord } from '@sendonce/kafka-protocol/record-batch';

/** The most characters of a type that are kept. */
export const maxTypeLength = 100;
const cloudEventsHeader = 'ce_type';
/** The length of a schema registry's frame, whose first byte is 0. */
const frameLength = 5;

/** Words with single separators, as in `OrderPlaced`, `order.placed.v2` or `orders/create`. */
const name = /^\p{L}[\p{L}\p{M}\d]*([-_.:/][\p{L}\p{M}\d]+)*$/u;
/** A name may have a version and a word such as `S3`. IDs, tokens and ciphertexts nearly always have more digits. */
const fewDigits = /^\D*(\d{1,2}(\D+\d{1,2})?\D*)?$/;
/** A typed topic writes the type first, so it can be read from a value that was cut short. */
const leadingType = /^\s*\{\s*"type"\s*:\s*"([^"\\]*)"/;

const isName = (text: string): boolean => text.length <= maxTypeLength && name.test(text) && fewDigits.test(text);

/** Returns the event's type, or `null` if the record shows none. It is users' text, which the caller must escape. */
export function eventTypeOf({ headers, value }: Pick<DecodedRecord, 'headers' | 'value'>): string | null {
  const declared = headers.findLast(([each]) => each === cloudEventsHeader)?.[1];
  if (declared?.length) return shortened(declared.toString());
  const field = typeFieldOf(value);
  return field !== null && isName(field) ? field : null;
}

/** Returns the field `type` of a JSON value, whatever text it holds. */
export function typeFieldOf(value: Buffer | null): string | null {
  if (value === null) return null;
  // The decoder drops a byte order mark.
  const json = new TextDecoder().decode(value.subarray(value[0] === 0 ? frameLength : 0));
  try {
    const { type } = JSON.parse(json);
    return typeof type === 'string' ? type : null;
  } catch {
    return leadingType.exec(json)?.[1] ?? null;
  }
}

function shortened(text: string): string {
  return text.length > maxTypeLength ? `${text.slice(0, maxTypeLength - 1)}…` : text;
}
