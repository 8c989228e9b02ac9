/** A program that loads the module in its argument, and sends the place of each topic's type to its parent. */

import { createRequire, registerHooks } from 'node:module';
import { resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { versionOf } from '../dev/file-version.ts';
import type { Loaded } from '../model/defined.ts';
import { clauseOf } from '../model/error-clause.ts';
import { loadConfig } from './config-file.ts';

const file = process.argv[2]!;
const versions = { [resolve(file)]: versionOf(file) };
function note(path: string): void {
  if (!path.includes(`${sep}node_modules${sep}`)) versions[path] ??= versionOf(path);
}

// A version is taken before its file is read, so that an edit during the load counts as a later one.
registerHooks({
  resolve(specifier, context, next) {
    const resolved = next(specifier, context);
    if (resolved.url.startsWith('file:')) note(fileURLToPath(resolved.url));
    return resolved;
  },
});

process.on('disconnect', () => process.exit());
const found = await loadConfig(file).then(
  ({ typePlaces = [] }) => ({ places: [...typePlaces] }),
  (error: unknown) => ({ places: [], error: clauseOf(error) }),
);
// A loader may resolve CommonJS modules without the hooks.
Object.keys(createRequire(import.meta.url).cache).forEach(note);
process.send!({ ...found, versions } satisfies Loaded, () => process.exit());
