import { flagFromText, numberFromText, unquoted } from '@sendonce/foundation/option-reader';
import { DedupConfigError } from './errors.ts';

/**
 * Cleans an option value that may come from an environment file: removes white space and quotes around text, and treats blank text as
 * unset.
 */
export function given(value: unknown): unknown {
  return typeof value === 'string' ? unquoted(value) || undefined : value;
}

const numberAdvice: readonly (readonly [RegExp, string])[] = [
  [/^\d+([., ']\d+)+$/, ', without digit grouping or a fraction'],
  [/^[\d.]+\s*[a-z]+$/i, ', without a unit'],
  [/^\S+\s+#/, '; move the comment to a line of its own'],
];

export function wholeNumber(field: string, value: unknown, fallback: number, min: number, max: number): number {
  const text = given(value) ?? fallback;
  const number = numberFromText(text);
  if (typeof number === 'number' && Number.isSafeInteger(number) && number >= min && number <= max) return number;
  const unit = field.endsWith('Ms') ? ' of milliseconds' : '';
  const range = max === Number.MAX_SAFE_INTEGER ? `, at least ${min}` : ` from ${min} to ${max}`;
  const [, advice = ''] = numberAdvice.find(([form]) => typeof text === 'string' && form.test(text)) ?? [];
  return fail(field, `is ${shown(value)}; it must be a whole number${unit}${range}${advice}`);
}

function flagOf(value: unknown): boolean | undefined {
  const read = flagFromText(typeof value === 'number' ? String(value) : value);
  return typeof read === 'boolean' ? read : undefined;
}

/** Reads a boolean option, which defaults to false. */
export function flag(field: string, value: unknown): boolean {
  return flagOf(given(value) ?? false) ?? fail(field, `is ${shown(value)}; it must be true or false`);
}

/** Reads an option that is a boolean or `'auto'`, which is the default. */
export function flagOrAuto(field: string, value: unknown): boolean | 'auto' {
  const text = lowerCase(value) ?? 'auto';
  if (text === 'auto') return text;
  return flagOf(text) ?? fail(field, `is ${shown(value)}; it must be true, false or 'auto'`);
}

/** Reads an option that must be one of `choices`, and defaults to the first. Ignores letter case, and treats space, `-` and `_` alike. */
export function choice<const T extends string>(field: string, value: unknown, choices: readonly T[]): T {
  const words = (text: unknown): unknown => (typeof text === 'string' ? text.replace(/[ _-]/g, ' ') : text);
  const wanted = words(lowerCase(value) ?? choices[0]);
  return (
    choices.find((each) => words(each) === wanted) ??
    fail(field, `is ${shown(value)}; it must be one of ${choices.map((each) => `'${each}'`).join(', ')}`)
  );
}

const characterNames: Readonly<Record<string, string>> = {
  '\r': 'a carriage return (\\r)',
  '\n': 'a line feed (\\n)',
  '\t': 'a tab (\\t)',
  ' ': 'a space',
  '\u00a0': 'a no-break space',
  '\u200b': 'a zero-width space',
  '\ufeff': 'a byte order mark',
  '"': 'a quotation mark',
  "'": 'a quotation mark',
};

/** Describes a name's character that is probably unintended, such as a line feed, or returns `null`. */
export function strayCharacterIn(name: string): string | null {
  // The zero-width joiner and non-joiner are part of ordinary words in some scripts.
  const [stray] = /(?!\p{Join_Control})[\p{Cc}\p{Cf}]|[^\S ]|^ | $|^["'](?=.*["']$)/u.exec(name) ?? [];
  if (stray === undefined) return null;
  const code = `U+${stray.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}`;
  return `${shown(name)} contains ${characterNames[stray] ?? 'an invisible character'}, ${code}`;
}

export function lowerCase(value: unknown): unknown {
  const text = given(value);
  return typeof text === 'string' ? text.toLowerCase() : text;
}

function shown(value: unknown): string {
  if (typeof value !== 'string') return String(value);
  return JSON.stringify(value).replace(
    /[\p{Cc}\p{Cf}]|[^\S ]/gu,
    (each) => `\\u{${each.codePointAt(0)!.toString(16)}}`,
  );
}

export function fail(field: string, problem: string, ...others: string[]): never {
  throw new DedupConfigError(`${field}: ${problem}`, [field, ...others]);
}

/** Returns the result of a function that was given as an option. Throws if the result is a promise, because it is needed synchronously. */
export function notAsync<T>(option: string, returned: T): T {
  if (!(returned instanceof Promise)) return returned;
  returned.catch(() => undefined);
  return fail(option, 'returned a promise; the function must not be async');
}
