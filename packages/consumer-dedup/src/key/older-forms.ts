import { normalizeJson } from './json-text.ts';

// Recognises an event that was resent under a newer schema. Decoding the resend yields the new schema's fields with empty defaults, so its
// digest differs from the stored one, and it would count as a conflict. The stored payload is not available, only its digest. So this file
// guesses: it leaves out combinations of the resend's empty fields, and the caller compares the digest of each result.
//
// Leaving all empty fields out of every digest would be simpler, but would make `{ a: 0 }` equal to `{ b: 0 }`, and would match no digest
// that an earlier release stored.

/** `maxForms` and `maxCharacters` limit the guesses for one message. A resend that is not recognised within these limits is a conflict. */
const maxForms = 1_024;
const maxCharacters = 4_000_000;

/** Yields what a JSON value may have been under an older schema: the normalized value without some of its empty fields. */
export function* olderFormsOf(text: string): Generator<string> {
  const value: unknown = JSON.parse(text);
  const empty = new Set<string>();
  const formWithout = (omitted: ReadonlySet<string>): string => {
    // All items of an array get the same path, because they share one schema: an empty field is omitted from all of them or from none.
    const copy = (part: unknown, path: string): unknown => {
      if (Array.isArray(part)) return part.map((item) => copy(item, path));
      if (typeof part !== 'object' || part === null) return part;
      const fields = Object.entries(part).flatMap(([name, field]) => {
        const own = `${path}/${name}`;
        if (isEmpty(field)) {
          empty.add(own);
          if (omitted.has(own)) return [];
        }
        return [[name, copy(field, own)]];
      });
      return Object.fromEntries(fields);
    };
    return normalizeJson(JSON.stringify(copy(value, '')));
  };
  try {
    // With nothing omitted, `formWithout` should reproduce the text. If it does not, `JSON.parse` has rounded a number, and a guess could
    // match a different payload, so none is made. This call also collects the paths of the empty fields in `empty`.
    if (formWithout(new Set()) !== normalizeJson(text)) return;
    let left = Math.min(maxForms, maxCharacters / text.length);
    for (const paths of likeliestFirst([...empty])) {
      if (left-- <= 0) return;
      yield formWithout(new Set(paths));
    }
  } catch {
    // The value is nested so deeply that the recursion overflowed the stack. Stop guessing.
  }
}

/**
 * Whether a field has an empty default value, such as `''`, `0` or `[]`. That includes the JSON forms of `0n`, a zero `Long` and an empty
 * `Buffer`.
 */
function isEmpty(field: unknown): boolean {
  if (typeof field !== 'object' || field === null) return !field || field === '0';
  if (Array.isArray(field)) return field.length === 0;
  return Object.entries(field).every(
    ([name, each]) =>
      isEmpty(each) || (name === 'type' && each === 'Buffer') || (name === 'unsigned' && 'low' in field),
  );
}

/**
 * Yields sets of fields to omit, the likeliest first. A new schema usually appends its fields, so the trailing fields come first, followed
 * by all combinations from small to large.
 */
function* likeliestFirst(paths: readonly string[]): Generator<string[]> {
  for (let count = 1; count <= paths.length; count++) yield paths.slice(-count);
  for (let count = 1; count < paths.length; count++) yield* combinations(paths, count);
}

function* combinations(paths: readonly string[], count: number): Generator<string[]> {
  if (count === 0) return yield [];
  for (const [index, path] of paths.entries())
    for (const rest of combinations(paths.slice(index + 1), count - 1)) yield [path, ...rest];
}
