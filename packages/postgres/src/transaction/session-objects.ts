/**
 * Ends the temporary tables and `WITH HOLD` cursors that a handler creates. They would outlast the COMMIT, and show the handler's rows to
 * whoever takes the connection next. They are discarded just before the COMMIT, which costs no round trip and works behind any pooler.
 *
 * DISCARD needs no privilege, unlike DROP, but it also removes the tables that the pool has set up. If there were any, we close the
 * connection, and the pool sets up a new one.
 *
 * @limit Postgres: sendonce cannot see a temporary table or a `WITH HOLD` cursor that an SQL function creates, so that stays on the pooled
 * connection. Postgres does not report what a function has done. Create such a table with `ON COMMIT DROP`.
 */
import { withoutLiterals } from '../model/sql-tokens.ts';
import { onPrimary, type Results, type Statement } from '../model/statement.ts';
import { commandOf } from '../session/transaction-control.ts';

const candidate = /temp|hold/i;
const temporary = /\b(?:create|replace|local|global|into)\s+temp(?:orary)?\s|\bcreate\s[a-z\s]*"?pg_temp"?\./i;
const insertInto = /\b(?:insert|merge)\s+into\b/gi;
const keepsNoRows = /\bon\s+commit\s+(?:drop|delete)\b/i;
const heldCursor = /\bcursor\s+with\s+hold\b/i;

/** Must follow the closing of the commit guard, which is a cursor too. An open cursor would keep its table from being discarded. */
const closeAll: Statement = { sql: 'CLOSE ALL' };
/** The age of a row that this transaction has written is not positive. Unlike a table's own row, that of its type survives a TRUNCATE. */
const findEarlierTables: Statement = {
  sql: `${onPrimary} SELECT 1 FROM pg_catalog.pg_type
WHERE typnamespace = pg_catalog.pg_my_temp_schema() AND pg_catalog.age(xmin) > 0 LIMIT 1`,
};
const discardTables: Statement = { sql: 'DISCARD TEMP' };

export class SessionObjects {
  #hasTable = false;
  #hasCursor = false;

  note(statements: readonly Statement[]): void {
    for (const { sql } of statements) {
      if (!candidate.test(sql)) continue;
      const code = commandOf(sql) === 'do' ? sql : withoutLiterals(sql);
      this.#hasTable ||= temporary.test(code.replace(insertInto, '')) && !keepsNoRows.test(code);
      this.#hasCursor ||= heldCursor.test(code);
    }
  }

  /** The statements for the request that commits. */
  get discarding(): Statement[] {
    if (this.#hasTable) return [closeAll, findEarlierTables, discardTables];
    return this.#hasCursor ? [closeAll] : [];
  }

  /** Takes the results of {@link discarding}, and returns whether it has removed a table that the handler did not create. */
  hasDiscardedOthers([, earlier = []]: Results): boolean {
    return earlier.length > 0;
  }
}
