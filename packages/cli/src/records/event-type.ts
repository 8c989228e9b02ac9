// Finds the type of an event, which the commands show as its title while the rest of its value stays hidden.
//
// A header is not hidden, so CloudEvents' `ce_type` is taken as it is. A topic's definition says where the type is and which types exist.
// Without one, a value's field `type` may be business data, such as an account's `savings`, and so is read only when values are shown.
// A field that names no declared type is taken only if it looks like a name from a program, since it may be a ciphertext or an ID.
// No codec runs, so an encrypted or binary value gives no type.

import type { ConsumerMessage } from '@sendonce/consumer';
import { decodeText } from '@sendonce/foundation';
import type { DecodedRecord } from '@sendonce/kafka-protocol/record-batch';
import { moveOf } from './entries.ts';

/** Where a topic's definition puts an event's type. With neither a header nor a path, the topic has one type, which no record names. */
export interface TypePlace {
  readonly header?: string | undefined;
  readonly path?: readonly string[] | undefined;
  /** The types that the definition declares. */
  readonly types: readonly string[];
}

/** By topic. */
export type TypePlaces = ReadonlyMap<string, TypePlace>;

/** The most characters of a type that are kept. */
export const maxTypeLength = 100;
const cloudEventsHeader = 'ce_type';
const typePath = ['type'];
/** The length of a schema registry's frame, whose first byte is 0. */
const frameLength = 5;

/** Words with single separators, as in `OrderPlaced`, `order.placed.v2` or `orders/create`. */
const name = /^\p{L}[\p{L}\p{M}\d]*([-_.:/][\p{L}\p{M}\d]+)*$/u;
/** A name may have a version and a word such as `OAuth2`. IDs, tokens and ciphertexts nearly always have more digits. */
const fewDigits = /^\D*(\d{1,2}(\D+\d{1,2})?\D*)?$/;
/** A typed topic writes the type first, so it can be read from a value that was cut short. */
const leadingType = /^\s*\{\s*"type"\s*:\s*"([^"\\]*)"/;

const isName = (text: string): boolean => text.length <= maxTypeLength && name.test(text) && fewDigits.test(text);

/** Returns the event's type, or `null` if the record shows none. It is users' text, which the caller must escape. */
export function eventTypeOf(
  { headers, value }: Pick<DecodedRecord, 'headers' | 'value'>,
  place?: TypePlace,
  showsValues = false,
): string | null {
  const { header, path, types }: TypePlace = place ?? {
    header: cloudEventsHeader,
    path: showsValues ? typePath : undefined,
    types: [],
  };
  if (header === undefined && path === undefined) return value && shortened(types[0]!);
  const declared = headers.findLast(([each]) => each === header)?.[1];
  if (declared?.length) return shortened(declared.toString());
  const field = path === undefined ? null : typeFieldOf(value, path);
  return field !== null && (types.includes(field) || isName(field)) ? shortened(field) : null;
}

/** Like {@link eventTypeOf}, for a message that may be in a retry or dead-letter topic, whose original topic then has the definition. */
export function messageTypeOf(
  message: ConsumerMessage,
  places: TypePlaces | undefined,
  showsValues = false,
): string | null {
  const originIn = (kind: 'retry' | 'dead-letter'): string => moveOf(message, kind)?.origin.topic ?? '';
  return eventTypeOf(
    message,
    places && (places.get(message.topic) ?? places.get(originIn('retry')) ?? places.get(originIn('dead-letter'))),
    showsValues,
  );
}

/** Returns the field of a JSON value that holds its type, whatever text that is. */
export function typeFieldOf(value: Buffer | null, path: readonly string[] = typePath): string | null {
  if (value === null) return null;
  const json = decodeText(value.subarray(value[0] === 0 ? frameLength : 0));
  try {
    const type: unknown = path.reduce((parent, name) => Object(parent)[name], JSON.parse(json));
    return typeof type === 'string' ? type : null;
  } catch {
    return path.join() === 'type' ? (leadingType.exec(json)?.[1] ?? null) : null;
  }
}

function shortened(text: string): string {
  return text.length > maxTypeLength ? `${text.slice(0, maxTypeLength - 1)}…` : text;
}
