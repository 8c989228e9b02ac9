/**
 * Gives a 64-bit integer its digits back when a handler publishes it again.
 *
 * A handler gets such an integer rounded if its schema only passes the field on, or if a function decodes the value. It must stay a number
 * there, which rules out `JSON.rawJSON`. So when an event has an unsafe integer, we look among the handled values for the
 * integer that rounds to it, and write that one's digits.
 */
import { randomUUID } from 'node:crypto';
import { type DecodedMessage, handledValueOf, longNumbersIn, parsedJson } from '@sendonce/consumer/internal';
import { jsonOf, refuseLossy } from './json.ts';

interface HandledInteger {
  readonly digits: string;
  /** The object or list in which the handler has got the integer, unless the decoder has moved it. */
  readonly holder: unknown;
  readonly name: string;
}

/** The messages of the running handler, if there is one. */
export type Messages = readonly DecodedMessage[] | undefined;

/** Stands in the JSON for an integer until its digits are inserted. */
const mark = randomUUID();
const marks = new RegExp(`"${mark}(-?\\d+)"`, 'g');
const integersOfHandlers = new WeakMap<object, Map<number, HandledInteger[]>>();

/**
 * Returns an event's value as JSON with the digits of the handled integers, and as JSON without them if that differs.
 * @throws {ConfigError} if JSON would lose part of the value.
 */
export function exactJsonOf(
  value: unknown,
  messages: Messages,
): { readonly json: string | null; readonly rounded?: string } {
  let isMarked = false;
  const marked = jsonOf(value, function replacer(this: unknown, name: string, given: unknown) {
    const part = refuseLossy.call(this, name, given);
    const digits =
      typeof part === 'number' && Math.abs(part) > Number.MAX_SAFE_INTEGER
        ? digitsOf(part, this, name, messages)
        : null;
    if (digits === null || digits === String(part)) return part;
    isMarked = true;
    return mark + digits;
  });
  if (!isMarked) return { json: marked };
  return { json: marked!.replace(marks, '$1'), rounded: marked!.replace(marks, (_, digits) => String(Number(digits))) };
}

function digitsOf(rounded: number, holder: unknown, name: string, messages: Messages): string | null {
  if (messages === undefined) return null;
  if (!integersOfHandlers.has(messages))
    integersOfHandlers.set(
      messages,
      Map.groupBy(messages.flatMap(integersIn), ({ digits }) => Number(digits)),
    );
  const found = integersOfHandlers.get(messages)!.get(rounded);
  if (found === undefined) return null;
  const own = found.find((each) => each.holder === holder && each.name === name);
  if (own !== undefined || found.every(({ digits }) => digits === found[0]!.digits)) return (own ?? found[0]!).digits;
  throw new TypeError(
    `${JSON.stringify(name)} is rounded, and could be one of several handled integers, so decode it as a bigint or as text`,
  );
}

function integersIn(message: DecodedMessage): HandledInteger[] {
  let text: string;
  try {
    text = parsedJson(message.value!).text;
  } catch {
    // A value that is not JSON has no written numbers.
    return [];
  }
  return longNumbersIn(text)
    .filter(({ digits }) => /^-?\d+$/.test(digits))
    .map(({ path, digits }) => ({
      digits,
      holder: path.slice(0, -1).reduce((parent, name) => Object(parent)[name], handledValueOf(message)),
      name: String(path.at(-1)),
    }));
}
