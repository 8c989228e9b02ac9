/** Recognises the few kinds of SQL statement that cannot undo an INSERT. In doubt, a statement is not one of them. */

import { withoutLiterals } from '@sendonce/postgres';

/** Whether this ends a literal depends on the server's `standard_conforming_strings`. */
const escapedQuote = "\\'";
/** An upsert is left out, because it may only update. */
const insert = /^\s*insert\s+into\s+((?:"[^"]*"|[\p{L}\d_.])+)(?![\s\S]*\bdo\s+update\b)/iu;
const control = /^\s*(?:$|(?:begin|start|commit|end|savepoint|release|set|show)\b)/i;
const read = /^\s*(?:select|table)\b/i;
const harmlessParenthesis =
  /\b(?:select|from|join|on|using|where|and|or|not|in|any|exists|count|sum|min|max|coalesce)\s*\(/gi;
const functionCall = /[\p{L}\d_"]\s*\(/u;

export function mayUndoInserts(text: string): boolean {
  return text.includes(escapedQuote) || !withoutLiterals(text).split(';').every(isPlain);
}

/** Returns the table of a plain INSERT, as the statement spells it. */
export function insertedTable(text: string): string | undefined {
  return insert.exec(withoutLiterals(text))?.[1];
}

/** Returns the name that the catalog has for a table, without its schema. */
export function relationName(table: string): string {
  const last = table.match(/"[^"]*"|[^".]+/g)?.at(-1) ?? '';
  return last.startsWith('"') ? last.slice(1, -1) : last.toLowerCase();
}

function isPlain(sql: string): boolean {
  if (read.test(sql)) return !functionCall.test(sql.replace(harmlessParenthesis, ',('));
  return insert.test(sql) || control.test(sql);
}
