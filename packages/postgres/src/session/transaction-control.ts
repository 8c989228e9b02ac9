import { skipBlanks, tokenAt } from '../model/sql-tokens.ts';
import { guardCursor } from './commit-guard.ts';

export type IsolationLevel = 'read committed' | 'repeatable read' | 'serializable';
/** The isolation levels, from the weakest to the strictest. */
export const isolationLevels: readonly IsolationLevel[] = ['read committed', 'repeatable read', 'serializable'];

export function isStricter(level: IsolationLevel, than: IsolationLevel): boolean {
  return isolationLevels.indexOf(level) > isolationLevels.indexOf(than);
}

/** What `BEGIN` and `SET TRANSACTION` ask for. */
export interface Modes {
  readonly isolationLevel: IsolationLevel | null;
  readonly readOnly: boolean;
}

/** A statement that starts, changes or ends a transaction, or that cannot run in ours. */
export type Control =
  | { readonly kind: 'begin' | 'set'; readonly modes: Modes }
  | { readonly kind: 'commit' | 'rollback'; readonly chain: boolean }
  | { readonly kind: 'unsupported'; readonly name: string };

export type SavepointAction = 'savepoint' | 'release' | 'rollback to';

/** One statement of a SQL text, with what it does to the transaction or its savepoints. */
export interface ParsedStatement {
  readonly sql: string;
  /** What the statement does to the transaction, or `null` if it is not transaction control. */
  readonly control: Control | null;
  /** Present for SAVEPOINT, RELEASE and ROLLBACK TO. `name` is `null` if the savepoint's name cannot be read from the text. */
  readonly savepoint?: { readonly action: SavepointAction; readonly name: string | null } | undefined;
}

/** How many tokens at the start of a statement are kept to classify it. No transaction control statement has this many. */
const maxLeadingTokens = 24;
/** Matches text that starts as a plain query or write. A single such statement cannot be transaction control, so it is not tokenized. */
export const ordinary: RegExp = /^\s*(?:select|insert|update|delete|with|table)\s/i;
const createsRoutine = /^create (or replace )?(function|procedure)\b/;

/**
 * Splits SQL text into statements as PostgreSQL does, and recognises transaction control. A semicolon or keyword in a comment, literal,
 * quoted name or routine body does not count. `backslashEscapes` is for a server with `standard_conforming_strings = off`.
 */
export function statementsOf(sql: string, backslashEscapes = false): readonly ParsedStatement[] {
  const isSingle = !sql.includes(';');
  if (isSingle && ordinary.test(sql)) return [{ sql, control: null }];
  const statements: ParsedStatement[] = [];
  let leading: string[] = [];
  let start = 0;
  let parentheses = 0;
  let inRoutineBody = false;
  let previous = '';
  /** The previous token, as it was written. */
  let last = '';
  const endStatement = (end: number): void => {
    const text = leading.join(' ');
    if (leading.length > 0)
      statements.push({ sql: sql.slice(start, end), control: controlOf(text), savepoint: savepointOf(text, last) });
    leading = [];
    start = end + 1;
  };
  for (let at = skipBlanks(sql, 0); at < sql.length;) {
    const [token, end] = tokenAt(sql, at, backslashEscapes);
    if (token === ';' && parentheses === 0 && !inRoutineBody) endStatement(at);
    else if (leading.length < maxLeadingTokens) leading.push(token);
    else if (isSingle) break;
    if (token === '(') parentheses++;
    else if (token === ')') parentheses--;
    else if (inRoutineBody) inRoutineBody = token !== 'end' || (previous !== ';' && previous !== 'atomic');
    else if (token === 'atomic' && previous === 'begin' && parentheses === 0) {
      inRoutineBody = createsRoutine.test(leading.join(' '));
    }
    previous = token;
    last = sql.slice(at, end);
    at = skipBlanks(sql, end);
  }
  endStatement(sql.length);
  return statements;
}

/** Returns the statement's first token in lower case, such as `select`. */
export function commandOf(sql: string): string {
  return tokenAt(sql, skipBlanks(sql, 0), false)[0];
}

/**
 * Recognises transaction control in `text`, the statement's leading tokens separated by spaces. Returns `null` for any other statement, and
 * for a malformed one, which is left for the server to reject.
 */
function controlOf(text: string): Control | null {
  const starting = /^(begin(?: work| transaction)?|start transaction|set(?: local| session)? transaction)( .*)?$/.exec(
    text,
  );
  if (starting !== null) {
    const modes = modesOf(starting[2] ?? '');
    return modes === null ? null : { kind: text.startsWith('set') ? 'set' : 'begin', modes };
  }
  const ending = /^(?:(commit|end)|rollback|abort)(?: work| transaction)?(?:( and chain)| and no chain)?$/.exec(text);
  if (ending !== null) return { kind: ending[1] === undefined ? 'rollback' : 'commit', chain: ending[2] !== undefined };
  const name = unsupported.exec(text)?.[0];
  return name === undefined ? null : { kind: 'unsupported', name: name.toUpperCase() };
}

/** Recognises SAVEPOINT, RELEASE and ROLLBACK TO in a statement's leading tokens. `last`, its last token as written, is the name. */
function savepointOf(text: string, last: string): ParsedStatement['savepoint'] {
  const [, verb, rest] =
    /^(savepoint|release|rollback)(?:(?<=rollback)(?: work| transaction)? to|(?<!rollback)) (.+)$/.exec(text) ?? [];
  if (rest === undefined) return undefined;
  const action = verb === 'rollback' ? 'rollback to' : (verb as SavepointAction);
  if (!/^(savepoint )?[^ ?]+$/.test(rest)) return { action, name: null };
  const isQuoted = last.startsWith('"');
  return {
    action,
    name: isQuoted ? last.slice(1, -1).replaceAll('""', '"') : last.replace(/[A-Z]+/g, (upper) => upper.toLowerCase()),
  };
}

const unsupported = new RegExp(
  `^(listen(?= )|prepare transaction(?= ('|u & '))|(commit|rollback) prepared|close (all|${guardCursor})$)`,
);
const mode =
  /(?: ,)? (?:isolation level (serializable|repeatable read|read (?:un)?committed)|read (only|write)|(?:not )?deferrable)/g;

function modesOf(text: string): Modes | null {
  if (text.replace(mode, '') !== '') return null;
  let isolationLevel: IsolationLevel | null = null;
  let readOnly = false;
  for (const [, level, access] of text.matchAll(mode)) {
    if (level !== undefined) isolationLevel = isolationLevels.find((known) => known === level) ?? 'read committed';
    if (access !== undefined) readOnly = access === 'only';
  }
  return { isolationLevel, readOnly };
}
