// Application code can throw anything: a symbol, an object without a prototype, a proxy whose getters throw. Nothing here throws.

import { inspect } from 'node:util';

export function fieldOf(thrown: unknown, field: PropertyKey): unknown {
  try {
    return (thrown as Record<PropertyKey, unknown> | null | undefined)?.[field];
  } catch {
    return undefined;
  }
}

/** Also ends a chain that getters make endless. */
const causesMax = 16;

/** The errors behind one: its `cause`, an AggregateError's `errors` and a SuppressedError's two, then theirs, depth first and each once. */
export function causesOf(thrown: unknown): unknown[] {
  const seen = new Set([thrown]);
  const visit = (error: unknown): void => {
    const errors = fieldOf(error, 'errors');
    const count = Math.min(isArray(errors) ? Number(fieldOf(errors, 'length')) : 0, causesMax);
    const members = Array.from({ length: count }, (_, index) => fieldOf(errors, index));
    for (const cause of [...['cause', 'error', 'suppressed'].map((field) => fieldOf(error, field)), ...members]) {
      if (!cause || cause === true || seen.has(cause) || seen.size > causesMax) continue;
      seen.add(cause);
      visit(cause);
    }
  };
  visit(thrown);
  return [...seen].slice(1);
}

function isArray(value: unknown): boolean {
  try {
    return Array.isArray(value);
  } catch {
    return false;
  }
}

/** A replacer for `JSON.stringify`. */
export function bigintAsString(_: string, field: unknown): unknown {
  return typeof field === 'bigint' ? String(field) : field;
}

/** Any value as text. Objects become JSON where that shows their content. */
export function printed(value: unknown): string {
  try {
    if (typeof value !== 'object' || value === null) return String(value);
    return jsonOf(value) ?? inspect(value, { breakLength: Number.POSITIVE_INFINITY });
  } catch {
    return 'an object that cannot be printed';
  }
}

function jsonOf(value: object): string | undefined {
  try {
    const json: string | undefined = JSON.stringify(value, (name, field: unknown) => {
      if (field instanceof Map || field instanceof Set) return [...field];
      return field instanceof Error ? String(field) : bigintAsString(name, field);
    });
    if (json !== '{}') return json;
    // An object with private fields may describe itself.
    const text = String(value);
    return text.startsWith('[object ') ? undefined : text;
  } catch {
    return undefined;
  }
}

/** An error's message, or else the thrown value itself. */
export function messageOf(thrown: unknown): string {
  // Nothing is left of an object that was passed to `new Error` or put into a template.
  return printed(fieldOf(thrown, 'message') ?? thrown).replaceAll(
    '[object Object]',
    '(an object that was converted to a string)',
  );
}

/** As `String(error)`: the message, after the error's name if it has one. */
export function namedMessageOf(thrown: unknown): string {
  const name = fieldOf(thrown, 'name');
  const isError = typeof name === 'string' && fieldOf(thrown, 'message') !== undefined;
  return isError ? [name, messageOf(thrown)].filter((part) => part !== '').join(': ') : messageOf(thrown);
}
