import { execFileSync } from 'node:child_process';
import { readManifest, repositoryRoot } from '../workspaces.ts';
import { versionFiles } from './version-files.ts';

/**
 * `npm run version-packages`: turns the changesets into versions and changelogs, and brings what else holds a version in line: the sources that
 * contain it, and the lock file, which `npm ci` would refuse.
 */
const run = (program: string, ...args: string[]) =>
  execFileSync(program, args, { cwd: repositoryRoot, stdio: 'inherit' });
run('changeset', 'version');
// The root is no workspace, so Changesets does not know it.
run('npm', 'pkg', 'set', `version=${readManifest('packages/client').version}`);
for (const { update } of versionFiles()) update();
run('npm', 'install', '--package-lock-only', '--ignore-scripts');
