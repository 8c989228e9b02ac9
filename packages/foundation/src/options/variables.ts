import { unquoted } from './option-text.ts';

/**
 * Returns the value of an environment variable as it was set, or `undefined` if it is blank. `node --env-file` keeps a file's byte order mark
 * as a part of the first name, before any code of ours can decode the file.
 */
export function variableIn(env: Readonly<Record<string, string | undefined>>, name: string): string | undefined {
  return [env[name], env[`\uFEFF${name}`]].find((value) => unquoted(value ?? '') !== '');
}
