/**
 * A search_path that finds PostgreSQL's own objects first. `pg_temp` is listed last because it is otherwise searched first, and the
 * connection's previous user may have left objects there.
 */
export const safeSearchPath = 'pg_catalog, pg_temp';

/** Whether `name` is safe to write into SQL text. The length is limited because PostgreSQL silently truncates names to 63 bytes. */
export function isIdentifier(name: unknown, maxLength = 63): name is string {
  return typeof name === 'string' && /^[A-Za-z_]\w*$/.test(name) && name.length <= maxLength;
}

/**
 * Parses a `table` option, `name` or `schema.name`, and returns `null` if it is invalid. The schema defaults to `public`. The search_path
 * is never used, because another role could create a table or function of the same name in a schema that comes earlier.
 */
export function parseTable(given: unknown, maxLength: number): { schema: string; name(suffix: string): string } | null {
  const [table, schema = 'public', ...rest] = typeof given === 'string' ? given.split('.').reverse() : [];
  if (rest.length > 0 || !isIdentifier(schema) || !isIdentifier(table, maxLength)) return null;
  return { schema: `"${schema}"`, name: (suffix) => `"${schema}"."${table}${suffix}"` };
}

export const unquoted = (name: string): string => name.replaceAll('"', '');
export const unqualified = (name: string): string => name.split('.')[1]!;
export const bare = (name: string): string => unquoted(unqualified(name));
