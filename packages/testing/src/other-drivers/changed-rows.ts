/** What both ways of watching other drivers share: who is calling, and how a write is reported. */
import { type Finding, Run } from '@sendonce/postgres';

/** A statement that a handler has sent on another driver's connection. */
export interface Statement {
  /** Its text, or an empty one if that is unknown. */
  readonly sql: string;
  /** The first word of Postgres's command tag, which is empty after an error. */
  readonly command: string;
  readonly rowCount: number;
}

export interface Address {
  readonly database: string;
  readonly host: string | undefined;
  readonly port: number | undefined;
}

/** Returns the running handler or `sendonce.transaction` of a test bed's client in whose transaction the caller's writes belong. */
export function testedCaller(): Run | null {
  const run = Run.guarded();
  return run?.owner?.isTested ? run : null;
}

/** Returns the command and table of a statement that has changed rows, or `null`. */
export function changeBy({ sql, command, rowCount }: Statement): string | null {
  if (command !== 'TRUNCATE' && !(/^(?:INSERT|UPDATE|DELETE|MERGE)$/.test(command) && rowCount > 0)) return null;
  const named = new RegExp(String.raw`\b${command}(?:\s+(?:into|from|table))?\s+[\w."]+`, 'i');
  return named.exec(sql)?.[0].replace(/\s+/g, ' ') ?? command;
}

export function reportChange(run: Run, address: Address, statement: Statement, site: Finding['site']): void {
  const change = changeBy(statement);
  if (change === null || run.session!.database.isReachedBy?.(address) !== true) return;
  run.report({ kind: 'hidden-write', what: `${change} through another driver`, site });
}
