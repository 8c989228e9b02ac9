import { spawnSync } from 'node:child_process';
import { join, relative, sep } from 'node:path';
import { repositoryRoot, toolFolders } from './workspaces.ts';

/**
 * `npm run unit`: runs the unit tests of the package in the working directory, and in `scripts` those of all tools.
 * `npm run test:unit` runs this script through turbo, in each package whose inputs have changed.
 */
const own = relative(repositoryRoot, process.cwd());
// A filter matches any part of a path, so `consumer` without the separator would match `consumer-dedup`.
const filters = (own === 'scripts' ? toolFolders : [own]).map((folder) => `${join(folder)}${sep}`);
const vitest = join(repositoryRoot, 'node_modules/vitest/vitest.mjs');
const options = ['--project=unit', '--passWithNoTests', '--reporter=minimal', '--silent=passed-only'];
const { status } = spawnSync(process.execPath, [vitest, 'run', ...options, ...filters], {
  cwd: repositoryRoot,
  stdio: 'inherit',
});
process.exitCode = status ?? 1;
