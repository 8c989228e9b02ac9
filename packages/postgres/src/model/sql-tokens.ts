/** Reads SQL text as PostgreSQL's lexer does, far enough to tell words from literals, quoted names and comments. */
const letter = String.raw`A-Za-z_\u0080-\uffff`;
const word = new RegExp(`[${letter}][${letter}0-9$]*`, 'y');
const dollarTag = new RegExp(String.raw`\$(?:[${letter}][${letter}0-9]*)?\$`, 'y');
const blank = /[ \t\n\r\f\v]+|--[^\n\r]*/y;

/** Returns the {@link Token.kind} of the token that starts at `at`, and the index at which that token ends. */
export function tokenAt(sql: string, at: number, backslashEscapes: boolean): readonly [token: string, end: number] {
  const first = sql[at]!;
  if (first === "'" || first === '"') return [first, endOfQuoted(sql, at, first === "'" && backslashEscapes)];
  if ((first === 'e' || first === 'E') && sql[at + 1] === "'") return ["'", endOfQuoted(sql, at + 1, true)];
  const tag = first === '$' ? matchAt(dollarTag, sql, at) : null;
  if (tag !== null) {
    const closing = sql.indexOf(tag, at + tag.length);
    return ["'", closing === -1 ? sql.length : closing + tag.length];
  }
  const name = matchAt(word, sql, at) ?? first;
  return [name.toLowerCase(), at + name.length];
}

function endOfQuoted(sql: string, start: number, backslashEscapes: boolean): number {
  const quote = sql[start];
  for (let at = start + 1; at < sql.length; at++) {
    if (sql[at] === '\\' && backslashEscapes) at++;
    else if (sql[at] === quote) {
      // A doubled quote does not end the literal. With backslash escapes, neither does a quote that is followed by blanks and another quote:
      // Postgres joins such parts across lines into one literal, and the escapes apply in the second part too.
      const next = backslashEscapes ? skipBlanks(sql, at + 1) : at + 1;
      if (sql[next] !== quote) return at + 1;
      at = next;
    }
  }
  return sql.length;
}

export function skipBlanks(sql: string, start: number): number {
  for (let at = start; ;) {
    const end = sql.startsWith('/*', at) ? endOfComment(sql, at) : at + (matchAt(blank, sql, at)?.length ?? 0);
    if (end === at) return at;
    at = end;
  }
}

/** Returns the index after the block comment that begins at `start`. In PostgreSQL, block comments can be nested. */
function endOfComment(sql: string, start: number): number {
  let depth = 0;
  for (let at = start; at < sql.length; at++) {
    const step = sql.startsWith('/*', at) ? 1 : sql.startsWith('*/', at) ? -1 : 0;
    if (step !== 0) at++;
    depth += step;
    if (depth === 0) return at + 1;
  }
  return sql.length;
}

function matchAt(pattern: RegExp, sql: string, at: number): string | null {
  pattern.lastIndex = at;
  return pattern.exec(sql)?.[0] ?? null;
}

/** One token. `kind` is a word in lower case, `'` for any string, `"` for a quoted name, or one other character. */
export interface Token {
  readonly kind: string;
  /** The token as it was written. */
  readonly text: string;
  /** Its index in the SQL text. */
  readonly start: number;
}

export function tokensOf(sql: string): Token[] {
  const tokens: Token[] = [];
  for (let at = skipBlanks(sql, 0); at < sql.length;) {
    const [kind, end] = tokenAt(sql, at, false);
    tokens.push({ kind, text: sql.slice(at, end), start: at });
    at = skipBlanks(sql, end);
  }
  return tokens;
}

/** Returns the text with one space in place of each run of string literals, comments and white space, and none at either end. */
export function withoutLiterals(sql: string): string {
  let bare = '';
  let end = 0;
  for (const { kind, text, start } of tokensOf(sql)) {
    if (kind === "'") continue;
    bare += start === end || bare === '' ? text : ` ${text}`;
    end = start + text.length;
  }
  return bare;
}

/** The identifier or keyword that a token spells, or `null` for any other token. */
export function nameOf(token: Token | undefined): string | null {
  if (token?.kind === '"') return token.text.slice(1, -1).replaceAll('""', '"');
  return token !== undefined && matchAt(word, token.kind, 0) !== null ? token.kind : null;
}
