/**
 * Says from a statement's text what it may do. Only a query that calls no function but those listed here counts as a read; everything else is
 * work. What a view, a trigger or a function does inside is not seen, so a function stands for itself, as if it were a table that it locks.
 */
import { nameOf, type Token, tokensOf } from './sql-tokens.ts';

export interface Setting {
  /** `null` if the text and its parameters do not show the name. */
  readonly name: string | null;
  /** Whether the value ends with the transaction. */
  readonly isLocal: boolean;
}

export interface Footprint {
  /** Whether the statement may write or lock, so that a rollback would undo something. */
  readonly isWork: boolean;
  /** The tables and unknown functions that the statement names, without their schemas. */
  readonly names: readonly string[];
  /** The names, apart from a table into which the statement only inserts. */
  readonly reads: readonly string[];
  /** The names on which the statement may take a lock that blocks another transaction. A plain INSERT has none. */
  readonly locks: readonly string[];
  readonly settings: readonly Setting[];
  /** What the statement does to an advisory lock of the session. */
  readonly sessionLock: 'lock' | 'unlock' | 'unlock all' | null;
}

/** The footprint of a statement whose text is unknown, and of a `publish`. */
export const unknownWork: Footprint = {
  isWork: true,
  names: [],
  reads: [],
  locks: [],
  settings: [],
  sessionLock: null,
};
/** The name that stands for all advisory locks. */
const advisoryLock = 'an advisory lock';

const wordsOf = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));
const readingCommands = wordsOf('select with values table ( show set reset savepoint release rollback');
const writingCommands = wordsOf('insert update delete merge');
const lockingWords = wordsOf('update delete merge share conflict');
const beforeTable = wordsOf('from join into update using lock table truncate only');
const afterTables = wordsOf('where set group order having limit returning select for values in )');
/** Keywords that a parenthesis may follow, and built-in functions that ORMs use in plain reads. */
const harmlessCalls =
  wordsOf(`select from where and or not in any all some exists as on using join lateral values array row case when then else
  over filter group by having limit offset union except intersect distinct like ilike between materialized is cast extract set_config current_setting
  count sum min max avg bool_and bool_or row_number rank coalesce nullif greatest least abs round floor ceil length lower upper trim concat substring
  replace now date date_trunc date_part to_char unnest generate_series array_agg string_agg json_agg jsonb_agg json_build_array json_build_object
  jsonb_build_array jsonb_build_object row_to_json to_json to_jsonb`);
const settingAliases: Readonly<Record<string, string | null>> = {
  time: 'timezone',
  schema: 'search_path',
  names: 'client_encoding',
  authorization: null,
  session: null,
  xml: null,
};

/** `values` are the parameters of the statements. */
export function footprintOf(statements: readonly string[], values: unknown): Footprint {
  const parts = statements.map((sql) => footprintOfOne(tokensOf(sql), Array.isArray(values) ? values : []));
  if (parts.length === 1) return parts[0]!;
  return {
    isWork: parts.some(({ isWork }) => isWork),
    names: parts.flatMap(({ names }) => names),
    reads: parts.flatMap(({ reads }) => reads),
    locks: parts.flatMap(({ locks }) => locks),
    settings: parts.flatMap(({ settings }) => settings),
    sessionLock: parts.findLast(({ sessionLock }) => sessionLock !== null)?.sessionLock ?? null,
  };
}

function footprintOfOne(tokens: readonly Token[], values: readonly unknown[]): Footprint {
  const command = tokens[0]?.kind;
  if (command === undefined) return unknownWork;
  const tables = tablesIn(tokens);
  const calls = callsIn(tokens);
  const advisory = calls.filter((name) => /^pg_(try_)?advisory_/.test(name));
  const functions = writingCommands.has(command) ? [] : calls.filter((name) => !advisory.includes(name));
  if (advisory.some((name) => !name.includes('unlock'))) functions.push(advisoryLock);
  const isLocking = command === 'lock' || command === 'truncate' || tokens.some(({ kind }) => lockingWords.has(kind));
  const settings = settingsIn(tokens, values);
  const names = [...tables, ...functions];
  const isRead =
    readingCommands.has(command) &&
    !isLocking &&
    calls.length === 0 &&
    !tokens.some(({ kind }) => kind === 'into' || kind === 'constraints') &&
    settings.every(({ isLocal }) => isLocal);
  return {
    isWork: !isRead,
    names,
    reads: command === 'insert' && !isLocking ? names.slice(1) : names,
    locks: isLocking ? names : functions,
    settings,
    sessionLock: sessionLockOf(advisory),
  };
}

function sessionLockOf(advisory: readonly string[]): Footprint['sessionLock'] {
  if (advisory.includes('pg_advisory_unlock_all')) return 'unlock all';
  if (advisory.some((name) => name.includes('unlock'))) return 'unlock';
  return advisory.some((name) => !name.includes('xact')) ? 'lock' : null;
}

function tablesIn(tokens: readonly Token[]): string[] {
  const tables: string[] = [];
  let isInList = false;
  for (const [at, { kind }] of tokens.entries()) {
    // These are the UPDATE of a row lock, and of an upsert.
    if (kind === 'update' && ['for', 'key', 'do'].includes(tokens[at - 1]?.kind ?? '')) continue;
    isInList = beforeTable.has(kind) || (isInList && !afterTables.has(kind) && kind !== '(');
    if (!beforeTable.has(kind) && !(isInList && kind === ',')) continue;
    let last = at + 1;
    while (tokens[last + 1]?.kind === '.') last += 2;
    const name = nameOf(tokens[last]);
    if (name !== null && !beforeTable.has(tokens[last]!.kind) && name !== 'lateral') tables.push(name);
  }
  return tables;
}

/** The functions that are not known to be harmless. An INSERT's table with its columns looks like one too. */
function callsIn(tokens: readonly Token[]): string[] {
  return tokens.flatMap((token, at) => {
    const name = tokens[at + 1]?.kind === '(' ? nameOf(token) : null;
    const isTypeOrAlias = [':', 'as'].includes(tokens[at - 1]?.kind ?? '');
    return name === null || isTypeOrAlias || harmlessCalls.has(name) ? [] : name;
  });
}

function settingsIn(tokens: readonly Token[], values: readonly unknown[]): Setting[] {
  const command = tokens[0]!.kind;
  if (command === 'set' || command === 'reset') {
    const scope = tokens[1]?.kind;
    if (scope === 'constraints') return [];
    let at = scope === 'local' || scope === 'session' ? 2 : 1;
    let name = nameOf(tokens[at])?.toLowerCase() ?? null;
    for (; tokens[at + 1]?.kind === '.'; at += 2) name = `${name}.${nameOf(tokens[at + 2])?.toLowerCase()}`;
    if (name !== null && Object.hasOwn(settingAliases, name)) name = settingAliases[name] ?? null;
    return [{ name, isLocal: scope === 'local' }];
  }
  return tokens.flatMap((token, at) => {
    if (nameOf(token) !== 'set_config' || tokens[at + 1]?.kind !== '(') return [];
    const [name, , isLocal] = argumentsAt(tokens, at + 2).map((argument) => constantOf(argument, values));
    // A flag that is not shown counts as true, so that the value cannot reach another transaction.
    return { name: name?.toLowerCase() ?? null, isLocal: !/^f(alse)?$/i.test(isLocal ?? '') };
  });
}

/** The tokens of each argument of the call whose first argument starts at `start`. */
function argumentsAt(tokens: readonly Token[], start: number): Token[][] {
  const list: Token[][] = [[]];
  let depth = 0;
  for (const token of tokens.slice(start)) {
    if (token.kind === '(' || token.kind === '[') depth++;
    else if ((token.kind === ')' || token.kind === ']') && depth-- === 0) break;
    if (token.kind === ',' && depth === 0) list.push([]);
    else list.at(-1)!.push(token);
  }
  return list;
}

/** The text of a plain literal or a parameter, with or without a cast; otherwise `null`. */
function constantOf(argument: readonly Token[], values: readonly unknown[]): string | null {
  const written = argument.map(({ text }) => text).join('');
  const [, literal, position, flag] = /^(?:'([^'\\]*)'|\$(\d+)|(true|false))(?:::\w+)?$/i.exec(written) ?? [];
  const value = literal ?? flag ?? values[Number(position) - 1];
  return typeof value === 'string' || typeof value === 'boolean' ? String(value) : null;
}
