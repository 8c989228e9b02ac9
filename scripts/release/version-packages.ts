import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readChangesets } from '@changesets/read';
import { markdownFiles } from '../docs/extracted.ts';
import { publishedWorkspaces, readManifest, repositoryRoot } from '../workspaces.ts';
import { aliasProblems } from './alias-changesets.ts';
import { versionFiles } from './version-files.ts';
import { withRelease, withTarballOf, withUnreleased } from './version-texts.ts';

/**
 * `npm run version-packages`: turns the changesets into versions and the changelog, and brings what else holds a version in line: the sources that
 * contain it, the tarballs' names in the manual, and the lock file, which `npm ci` would refuse.
 */
const run = (program: string, ...args: string[]) =>
  execFileSync(program, args, { cwd: repositoryRoot, stdio: 'inherit' });

function edit(file: string, change: (text: string) => string): void {
  const path = join(repositoryRoot, file);
  writeFileSync(path, change(readFileSync(path, 'utf8')));
}

const changesets = await readChangesets(repositoryRoot);
const problems = changesets.flatMap(aliasProblems);
if (problems.length > 0) throw new Error(problems.join('\n'));
run('changeset', 'version');
edit('CHANGELOG.md', (text) => withUnreleased(text, []));
// The root is no workspace, so Changesets does not know it.
const { version } = readManifest('packages/client');
if (version !== readManifest('.').version) {
  run('npm', 'pkg', 'set', `version=${version}`);
  edit('CHANGELOG.md', (text) => withRelease(text, { version, date: new Date(), changesets }));
}
for (const { update } of versionFiles()) update();
const manifests = [readManifest('.'), ...publishedWorkspaces().map(({ manifest }) => manifest)];
for (const page of markdownFiles()) edit(page, (text) => manifests.reduce(withTarballOf, text));
run('npm', 'install', '--package-lock-only', '--ignore-scripts');
