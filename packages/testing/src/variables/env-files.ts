/**
 * Reads every `.env` file that a service or its migration tool might load, to learn the names of its variables. Such a file may also be a
 * shell script, a template or encrypted, so a line that sets no variable is usually no error.
 */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { unreadableLineError } from '@sendonce/foundation/option-reader';
import { ancestorsOf, packagesBelow, workspaceRootOf } from '../workspace.ts';
import { type EnvFile, parseEnvFile } from './env-file.ts';
import type { Source } from './redirects.ts';

const reference = /\$\{(\w+)(?::?-([^}]*))?\}|\$(\w+)/g;
const template = /[.-](?:example|sample|template|dist)$/;

/**
 * Returns the variables of each file from `folder` up to its workspace's root, the likeliest first. Those of the packages below
 * `folder` follow, since a task runner or a test runner starts each of them.
 * @param mode The name in `.env.MODE`, whose files come before `.env`.
 * @param inherited The process's variables, to which a value may refer.
 * @throws {ConfigError} if a file that services load by default mixes encodings.
 */
export function readEnvFiles(folder: string, mode: string, inherited: Source): Source[] {
  const usual = usualNames(mode);
  const paths = [
    ...pathsIn([...foldersFrom(folder), join(folder, 'prisma')], usual),
    ...pathsIn(
      packagesBelow(folder).flatMap((each) => [each, join(each, 'prisma')]),
      usual,
    ),
  ];
  return readAll(paths, usual, inherited);
}

/** Returns the variables of the files that the package in `folder` itself loads by default, the likeliest first. */
export function readOwnEnvFiles(folder: string, mode: string, inherited: Source): Source[] {
  const usual = usualNames(mode);
  const paths = [folder, join(folder, 'prisma')].flatMap((each) => usual.map((name) => join(each, name)));
  return readAll(paths, usual, inherited);
}

const usualNames = (mode: string): string[] => [`.env.${mode}.local`, `.env.${mode}`, '.env.local', '.env'];

function readAll(paths: readonly string[], usual: readonly string[], inherited: Source): Source[] {
  // A named pipe, as from a password manager, would block.
  const files = paths.filter((path) => orElse(() => statSync(path).isFile(), false));
  return files.map((path) => {
    const file = parseEnvFile(orElse(() => readFileSync(path), Buffer.alloc(0)));
    if (usual.includes(basename(path))) refuseMixedEncodings(path, file);
    const variables = expanded(file.variables, inherited);
    return template.test(path) ? onlyUrls(variables) : variables;
  });
}

/** No service loads a template. It still shows which URLs a secret manager may set, but its other variables are no reason to refuse. */
function onlyUrls(variables: Source): Source {
  return Object.fromEntries(Object.entries(variables).filter(([, value]) => value?.includes('://')));
}

function pathsIn(folders: readonly string[], usual: readonly string[]): string[] {
  const others = (each: string): string[] =>
    orElse(() => readdirSync(each), [])
      .filter((name) => /^\.env[.-]|.\.env$/.test(name) && !usual.includes(name))
      .sort();
  return [
    ...folders.flatMap((each) => usual.map((name) => join(each, name))),
    ...folders.flatMap((each) => others(each).map((name) => join(each, name))),
  ];
}

/** A line that was appended in another encoding may hide a database's URL. A file without any variable may be encrypted, as by git-crypt. */
function refuseMixedEncodings(path: string, { variables, skippedLines }: EnvFile): void {
  const line = skippedLines.find(({ text }) => text.includes('\0') || !/[!-~]/.test(text));
  if (line !== undefined && Object.keys(variables).length > 0) throw unreadableLineError(path, line, basename(path));
}

/** Outside a workspace, the folders above belong to other projects. */
function foldersFrom(folder: string): string[] {
  const folders = ancestorsOf(folder);
  return folders.slice(0, folders.indexOf(workspaceRootOf(folder) ?? folder) + 1);
}

/** References such as `${DB_NAME}` are expanded, as by dotenv-expand, Vite and Prisma. */
function expanded(written: EnvFile['variables'], inherited: Source): Source {
  const variables: Record<string, string> = {};
  for (const [name, value] of Object.entries(written)) {
    variables[name] = value.replace(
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
