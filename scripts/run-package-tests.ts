import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { listWorkspaces, repositoryRoot } from './workspaces.ts';

/**
 * `npm run unit`: runs the unit tests of the package in the working directory, and in the repository's root those of no package.
 * `npm run test:unit` runs this script through turbo, in each package whose inputs have changed.
 */
function foldersOutsidePackages(): string[] {
  const packages = listWorkspaces().map(({ folder }) => join(folder));
  return globSync('{scripts,bench,tests/*}', { cwd: repositoryRoot }).filter((folder) => !packages.includes(folder));
}

const own = relative(repositoryRoot, process.cwd());
// A filter matches any part of a path, so `consumer` without the separator would match `consumer-dedup`.
const filters = (own === '' ? foldersOutsidePackages() : [own]).map((folder) => `${folder}${sep}`);
const vitest = join(repositoryRoot, 'node_modules/vitest/vitest.mjs');
const options = ['--project=unit', '--passWithNoTests', '--reporter=minimal', '--silent=passed-only'];
const { status } = spawnSync(process.execPath, [vitest, 'run', ...options, ...filters], {
  cwd: repositoryRoot,
  stdio: 'inherit',
});
process.exitCode = status ?? 1;
