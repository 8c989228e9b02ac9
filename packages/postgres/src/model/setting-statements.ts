/** The SQL that reads and sets a transaction's local settings. session/settings.ts decides when, and with which values. */
import type { Statement } from './statement.ts';

export type SettingValues = ReadonlyMap<string, string | null>;

export const durability = 'synchronous_commit';
export const searchPath = 'search_path';
/** The values of `synchronous_commit`, from the weakest to the strongest. */
const levels = ['off', 'local', 'remote_write', 'on', 'remote_apply'];

/** Returns a query with one column for each setting. */
export function readSettings(names: readonly string[]): Statement {
  // We prefer SHOW, because a SELECT takes the transaction's snapshot. Above READ COMMITTED, reads after a later LOCK TABLE would then miss
  // what was committed in between. But SHOW fails for a custom setting that was never set, so we use it only for built-in names (no dot).
  if (names.length === 1 && /^[a-z_]+$/.test(names[0]!)) return { sql: `SHOW "${names[0]}"` };
  return { sql: `SELECT ${names.map(selectCurrent).join(', ')}`, values: names };
}

/** Returns a query that sets the values. Its first columns have the earlier ones. */
export function exchangeSettings(values: SettingValues): Statement {
  const names = [...values.keys()];
  const setters = names.map((_, at) => `pg_catalog.set_config($${at + 1}, $${names.length + at + 1}, true)`);
  return {
    sql: `SELECT ${[...names.map(selectCurrent), ...setters].join(', ')}`,
    values: [...names, ...values.values()],
  };
}

function selectCurrent(_: string, at: number): string {
  return `pg_catalog.current_setting($${at + 1}, true) AS value${at}`;
}

/**
 * Returns the query that sets `values` for the commit, or `null` if there is nothing to set. Two settings are combined, not replaced:
 *
 * - `synchronous_commit` becomes the strongest of its current value and `durabilities`.
 * - `search_path` is followed by `furtherPath` if that is given. `null` stands for the current path.
 */
export function setForCommit(
  values: SettingValues,
  durabilities: readonly string[],
  furtherPath?: string | null,
): Statement | null {
  const parameters: (string | null)[] = [];
  const text = (value: string | null): string => `$${parameters.push(value)}::pg_catalog.text`;
  const current = (name: string): string => `pg_catalog.current_setting('${name}')`;
  const expressions = new Map<string, string>();
  for (const [name, value] of values) if (name !== durability) expressions.set(name, text(value));
  if (furtherPath !== undefined && expressions.has(searchPath)) {
    const paths = [expressions.get(searchPath), furtherPath === null ? current(searchPath) : text(furtherPath)];
    expressions.set(searchPath, `pg_catalog.concat_ws(', ', ${paths.map((path) => `NULLIF(${path}, '')`).join(', ')})`);
  }
  const least = levels.findLastIndex((level) => durabilities.includes(level));
  if (least > 0) {
    const isWeaker = `${current(durability)} = ANY ('{${levels.slice(0, least).join()}}')`;
    expressions.set(durability, `CASE WHEN ${isWeaker} THEN '${levels[least]}' ELSE ${current(durability)} END`);
  }
  const setters = Array.from(expressions, ([name, value]) => `pg_catalog.set_config(${text(name)}, ${value}, true)`);
  return setters.length === 0 ? null : { sql: `SELECT ${setters.join(', ')}`, values: parameters };
}
