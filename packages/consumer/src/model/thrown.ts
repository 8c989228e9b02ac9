// Application code can throw anything: a symbol, an object without a prototype, a proxy whose getters throw. Nothing here throws.

export function fieldOf(thrown: unknown, field: PropertyKey): unknown {
  try {
    return (thrown as Record<PropertyKey, unknown> | null | undefined)?.[field];
  } catch {
    return undefined;
  }
}

/** Also ends a chain that getters make endless. */
const causesMax = 16;

/** The errors behind one: its `cause` and an AggregateError's `errors`, then theirs, depth first and each once. */
export function causesOf(thrown: unknown): unknown[] {
  const seen = new Set([thrown]);
  const visit = (error: unknown): void => {
    const errors = fieldOf(error, 'errors');
    const count = Math.min(isArray(errors) ? Number(fieldOf(errors, 'length')) : 0, causesMax);
    const members = Array.from({ length: count }, (_, index) => fieldOf(errors, index));
    for (const cause of [fieldOf(error, 'cause'), ...members]) {
      if (cause === undefined || cause === null || seen.has(cause) || seen.size > causesMax) continue;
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

/** Any value as text. Objects become JSON, which says more than `[object Object]`. */
export function printed(value: unknown): string {
  try {
    if (typeof value !== 'object' || value === null) return String(value);
    return JSON.stringify(value, bigintAsString) ?? '{}';
  } catch {
    return 'an object that cannot be printed';
  }
}

/** An error's message, or else the thrown value itself. */
export function messageOf(thrown: unknown): string {
  return printed(fieldOf(thrown, 'message') ?? thrown);
}

/** As `String(error)`: the message, after the error's name if it has one. */
export function namedMessageOf(thrown: unknown): string {
  const name = fieldOf(thrown, 'name');
  const isError = typeof name === 'string' && fieldOf(thrown, 'message') !== undefined;
  return isError ? [name, messageOf(thrown)].filter((part) => part !== '').join(': ') : messageOf(thrown);
}
