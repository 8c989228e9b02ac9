/**
 * Reads every `.env` file that a service or its migration tool might load, to learn the names of its variables. The syntax is lenient, since
 * a missed variable would lead to a developer's database. Node's `parseEnv` drops some after stray white space.
 */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { ancestorsOf, workspaceRootOf } from '../workspace.ts';
import type { Source } from './redirects.ts';

const assignment = /^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*[=:][ \t]*(?:(["'`])(.*?)\2|(\S*))/gm;
const reference = /\$\{(\w+)(?::?-([^}]*))?\}|\$(\w+)/g;

/**
 * Returns the variables of each file from `folder` up to its workspace's root, the likeliest first.
 * @param mode The name in `.env.MODE`, whose files come before `.env`.
 * @param inherited The process's variables, to which a value may refer.
 */
export function readEnvFiles(folder: string, mode: string, inherited: Source): Source[] {
  const usual = [`.env.${mode}.local`, `.env.${mode}`, '.env.local', '.env'];
  const folders = [...foldersFrom(folder), join(folder, 'prisma')];
  const others = (each: string): string[] =>
    orElse(() => readdirSync(each), []).filter((name) => /^\.env[.-]|.\.env$/.test(name) && !usual.includes(name));
  const paths = [
    ...folders.flatMap((each) => usual.map((name) => join(each, name))),
    ...folders.flatMap((each) =>
      others(each)
        .sort()
        .map((name) => join(each, name)),
    ),
  ];
  // A named pipe, as from a password manager, would block.
  const files = paths.filter((path) => orElse(() => statSync(path).isFile(), false));
  return files.map((path) =>
    variablesIn(
      orElse(() => textOf(readFileSync(path)), ''),
      inherited,
    ),
  );
}

/** Outside a workspace, the folders above belong to other projects. */
function foldersFrom(folder: string): string[] {
  const folders = ancestorsOf(folder);
  return folders.slice(0, folders.indexOf(workspaceRootOf(folder) ?? folder) + 1);
}

/** Windows PowerShell saves UTF-16. The decoder drops a byte order mark. */
const textOf = (bytes: Buffer): string =>
  new TextDecoder(bytes[0] === 0xff && bytes[1] === 0xfe ? 'utf-16le' : 'utf-8').decode(bytes);

/** References such as `${DB_NAME}` are expanded, as by dotenv-expand, Vite and Prisma. */
function variablesIn(text: string, inherited: Source): Source {
  const variables: Record<string, string> = {};
  for (const [, name, , quoted, plain] of text.matchAll(assignment)) {
    variables[name!] = (quoted ?? plain!).replace(
      reference,
      (whole, braced, fallback, bare) => variables[braced ?? bare] ?? inherited[braced ?? bare] ?? fallback ?? whole,
    );
  }
  return variables;
}

/** What this process cannot read, the service cannot load either. */
function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}
