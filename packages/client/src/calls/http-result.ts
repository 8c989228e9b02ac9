/** Decides what the body of a response with a status in the 200s means for `fetchJson`. It does no I/O. */

import type { SchemaIssue, ValueSchema } from '@sendonce/consumer';
import { isOutage, longNumbersIn, withExactNumbers } from '@sendonce/consumer/internal';
import { inOneLine, runProbes } from '@sendonce/foundation';

export type OddBody = 'an HTML document' | 'binary data';

/** `what` describes the body without quoting it, since it ends up in logs and dead letters. */
export type Verdict =
  | { readonly kind: 'result'; readonly value: unknown; readonly odd: OddBody | null }
  /** The provider has acted, and a second request would get the same unusable body. */
  | { readonly kind: 'lost'; readonly what: string }
  /** The body is JSON that the schema rejects. That is a lost result, unless the call has only read. */
  | { readonly kind: 'mismatch'; readonly what: string }
  /** The body may come from a gateway, so nobody knows whether the provider has acted. */
  | { readonly kind: 'unknown'; readonly what: string };

export const malformed: Verdict = { kind: 'lost', what: 'a malformed body' };

/** The content type does not identify a page, since Express and PHP declare even "OK" as HTML. */
const htmlStart = /^\s*(<[?!][^>]*>\s*)*<(!doctype\s+html|html|head|title|h1)[\s>]/i;
const sniffedLength = 1_024;
const maxNamedFields = 3;

/** Returns the parsed text, or `undefined` if it is not JSON. */
export function jsonIn(text: string): unknown {
  try {
    // Trimming drops further byte order marks: PHP sends one for each source file that has one.
    return JSON.parse(text.trimStart());
  } catch {
    return undefined;
  }
}

/**
 * Judges a body for which there is no schema. One that is not declared as JSON is parsed only if it is an object or an array, since a text
 * such as a long numeric ID would not survive that.
 */
export function uncheckedVerdict(text: string, headers: Headers, mayBePage: boolean): Verdict {
  if (text.trim() === '') return { kind: 'result', value: undefined, odd: null };
  const isDeclared = /[/+]json\s*(;|$)/i.test(headers.get('content-type') ?? '');
  const value = isDeclared || /^\s*[{[]/.test(text) ? jsonIn(text) : undefined;
  if (value !== undefined) return { kind: 'result', value, odd: null };
  const odd = oddBodyIn(text, headers);
  if (odd === 'an HTML document' && !mayBePage) return { kind: 'unknown', what: odd };
  return isDeclared ? malformed : { kind: 'result', value: text, odd };
}

/** Judges a body by a schema, which gets long numbers as it does in `decode`, and `undefined` for an empty body. */
export async function checkedVerdict(text: string, headers: Headers, schema: ValueSchema<unknown>): Promise<Verdict> {
  const json = jsonIn(text);
  if (json === undefined && text.trim() !== '') return { kind: 'unknown', what: oddBodyIn(text, headers) ?? 'text' };
  const validate = (input: unknown) => schema['~standard'].validate(input);
  let what: string;
  try {
    const numbers = longNumbersIn(text);
    const result = await (numbers.length === 0
      ? validate(json)
      : runProbes(withExactNumbers(text, numbers), validate, isOutage));
    if (result.issues === undefined) return { kind: 'result', value: result.value, odd: null };
    what = `JSON that does not match the schema${placesOf(result.issues as readonly SchemaIssue[])}`;
  } catch {
    what = 'JSON for which the schema threw an error';
  }
  return json === undefined ? { kind: 'unknown', what: 'an empty body' } : { kind: 'mismatch', what };
}

/** Names the fields that a schema has rejected. The issues' messages are left out, since those of Valibot and ArkType quote the values. */
function placesOf(issues: readonly SchemaIssue[]): string {
  const names = Array.from({ length: maxNamedFields }, (_, index) =>
    Array.from(issues[index]?.path ?? [], (part) => String(typeof part === 'object' ? part.key : part)).join('.'),
  ).filter((name) => name !== '');
  return names.length === 0 ? '' : ` at ${inOneLine([...new Set(names)].join(', '), 100)}`;
}

function oddBodyIn(text: string, headers: Headers): OddBody | null {
  if (htmlStart.test(text.slice(0, sniffedLength))) return 'an HTML document';
  // Bytes that are not UTF-8 were decoded as U+FFFD. In a body that is declared as text, they only show another character set.
  const isDeclaredText = /^text\/|charset=|[/+]xml\b/i.test(headers.get('content-type') ?? '');
  return text.includes('\0') || (!isDeclaredText && text.includes('\uFFFD')) ? 'binary data' : null;
}
