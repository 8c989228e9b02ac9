// Application code can throw anything: a symbol, an object without a prototype, a proxy whose getters throw. Nothing here throws.

export function fieldOf(thrown: unknown, field: PropertyKey): unknown {
  try {
    return (thrown as Record<PropertyKey, unknown> | null | undefined)?.[field];
  } catch {
    return undefined;
  }
}

/** Any value as text. Objects become JSON, which says more than `[object Object]`. */
export function printed(value: unknown): string {
  try {
    if (typeof value !== 'object' || value === null) return String(value);
    return JSON.stringify(value, (_, field: unknown) => (typeof field === 'bigint' ? String(field) : field)) ?? '{}';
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
