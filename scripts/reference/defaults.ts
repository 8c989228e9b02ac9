import { tagged } from './docstrings.ts';
import type { Entry } from './entries.ts';
import { code, oneLine, type Report } from './markdown.ts';
import { locationOf } from './sources.ts';

/** Writes the long numbers in code as `30_000`. */
const withSeparators = (text: string): string =>
  text.replaceAll(/(?<=`)\d{4,}(?=`)/g, (digits) => digits.replaceAll(/\B(?=(\d{3})+$)/g, '_'));

function literalOf(value: unknown): string | undefined {
  if (typeof value === 'string') return code(`'${value}'`);
  return typeof value === 'boolean' || typeof value === 'number' ? code(String(value)) : undefined;
}

/**
 * Returns an option's default in words, from its `@defaultValue`. `evaluated` is the value that the package's option reader gives it, if
 * that is known. The tag must then have that value, or refer to another option's.
 */
export function defaultOf({ name, members, docstring }: Entry, evaluated: unknown, report: Report): string {
  const { isOptional, file, start } = members[0]!;
  if (!isOptional) return 'required';
  const [documented] = tagged(docstring, 'defaultValue').map(oneLine);
  const actual = literalOf(evaluated);
  const agrees = actual === undefined || documented?.replaceAll(/(?<=\d)_(?=\d)/g, '').includes(actual);
  if (!agrees && !documented?.startsWith('the value of '))
    report(`${locationOf(file, start)}: ${name} defaults to ${actual}, which its @defaultValue does not say`);
  return withSeparators(documented ?? actual ?? 'none');
}
