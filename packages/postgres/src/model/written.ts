import { withoutLiterals } from './sql-tokens.ts';
import type { Statement } from './statement.ts';

const name = String.raw`(?:only\s+)?(?:"[^"]*"|[\p{L}\d_.])+`;
const change = String.raw`(?:insert\s+into|update|delete\s+from|merge\s+into)\s+${name}`;
const leading = new RegExp(
  String.raw`^(?:${change}|(?:truncate(?:\s+table)?|call)\s+${name}|copy\s+${name}(?=\s*(?:\([^)]*\)\s*)?from\b)|(?:create|alter|drop)\s+(?!temp)\w+)`,
  'iu',
);
/** Matches most writes, without a look at more than their first word. */
export const plainWrite: RegExp = /^\s*(?:insert|update|delete|merge)\s/i;
const afterWith = new RegExp(String.raw`(?<=[()]\s*)${change}`, 'iu');

/**
 * Returns the command and table of the first write among the statements, such as `INSERT INTO orders`, or `null` if there is none. The result
 * contains no values. Only the text is examined, because asking the server would mean changing the application's statement. A write inside
 * a SQL function therefore goes unnoticed, except in a test bed.
 */
export function writeIn(statements: readonly Statement[]): string | null {
  for (const { sql } of statements) {
    if (/^\s*select\b/i.test(sql)) continue;
    const bare = withoutLiterals(sql);
    const found = (/^with\b/i.test(bare) ? afterWith : leading).exec(bare);
    if (found !== null) return found[0].replace(/\s+/g, ' ');
  }
  return null;
}

/** Whether the statements, for which the driver has returned `result`, show a write that was not known to match no row. */
export function hasWritten(statements: readonly Statement[], result: unknown): boolean {
  // PGlite has another name for the count.
  const { affectedRows, rowCount = affectedRows } = Object(Array.isArray(result) ? result.at(-1) : result);
  return rowCount !== 0 && (statements.some(({ sql }) => plainWrite.test(sql)) || writeIn(statements) !== null);
}
