import { normalizeJson } from './json-text.ts';

/** These limit the work for one message. A resend that is not recognised within them is a conflict. */
const maxForms = 1_024;
const maxCharacters = 4_000_000;

/**
 * What a JSON value may have been under an older schema: itself without some of its empty fields, normalized. Leaving all of them out of
 * the stored digest would be simpler, but would make `{ a: 0 }` equal to `{ b: 0 }`, and match no digest of an earlier release.
 */
export function* olderFormsOf(text: string): Generator<string> {
  const value: unknown = JSON.parse(text);
  const empty = new Set<string>();
  const formWithout = (omitted: ReadonlySet<string>): string => {
    // The items of a list share their paths, as they share their schema.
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
    // Parsing may have rounded a number.
    if (formWithout(new Set()) !== normalizeJson(text)) return;
    let left = Math.min(maxForms, maxCharacters / text.length);
    for (const paths of likeliestFirst([...empty])) {
      if (left-- <= 0) return;
      yield formWithout(new Set(paths));
    }
  } catch {
    // The value is nested too deeply.
  }
}

/** Also the JSON forms of `0n`, of a zero `Long` and of an empty `Buffer`. */
function isEmpty(field: unknown): boolean {
  if (typeof field !== 'object' || field === null) return !field || field === '0';
  if (Array.isArray(field)) return field.length === 0;
  return Object.entries(field).every(
    ([name, each]) =>
      isEmpty(each) || (name === 'type' && each === 'Buffer') || (name === 'unsigned' && 'low' in field),
  );
}

/** New fields are mostly last, and otherwise few. */
function* likeliestFirst(paths: readonly string[]): Generator<string[]> {
  for (let count = 1; count <= paths.length; count++) yield paths.slice(-count);
  for (let count = 1; count < paths.length; count++) yield* combinations(paths, count);
}

function* combinations(paths: readonly string[], count: number): Generator<string[]> {
  if (count === 0) return yield [];
  for (const [index, path] of paths.entries())
    for (const rest of combinations(paths.slice(index + 1), count - 1)) yield [path, ...rest];
}
