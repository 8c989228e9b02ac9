import { spawnSync } from 'node:child_process';
import { isAbsolute, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

/** Returns Rolldown's `external`. Rolldown asks again with each resolved path, which on Windows starts with a letter, as a package's name does. */
export function externalExcept(bundled: RegExp): (id: string) => boolean {
  return (id) => !isAbsolute(id) && !bundled.test(id);
}

/** Throws, with what Node printed, unless Node succeeds with these arguments. */
export function assertRuns(...args: readonly string[]): void {
  const { status, stderr, error } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`The build's output cannot be loaded:\n${error?.message ?? stderr}`);
}

/** Loads built modules in a new process. Rolldown succeeds even if an import that it left in its output leads nowhere. */
export function assertLoads(files: readonly string[]): void {
  const urls = files.map((file) => pathToFileURL(resolve(file)).href);
  assertRuns('--input-type=module', '--eval', `for (const url of ${JSON.stringify(urls)}) await import(url);`);
}
