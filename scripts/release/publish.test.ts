/** Runs the release command in a small repository. A shell script takes npm's place, so that a signal arrives at an exact step. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { run } from './run-program.ts';

const npm = `#!/bin/sh
case $1 in
  view) echo E404 >&2; exit 1;;
  run) [ -z "$SIGNAL" ] || kill -s "$SIGNAL" $PPID;;
  publish) echo "$2" >> uploads;;
esac
`;
const folder = mkdtempSync(join(tmpdir(), 'sendonce-publish-'));
const git = (...args: string[]): Promise<string> => run('git', args, folder);
const uploads = (): string => readFileSync(join(folder, 'uploads'), 'utf8');

beforeAll(async () => {
  cpSync(join(repositoryRoot, 'scripts'), join(folder, 'scripts'), { recursive: true });
  symlinkSync(join(repositoryRoot, 'node_modules'), join(folder, 'node_modules'));
  mkdirSync(join(folder, '.changeset'));
  const manifest = { name: 'sendonce', version: '1.0.0', type: 'module', private: true, workspaces: [] };
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
  writeFileSync(join(folder, 'README.md'), 'npm install CLONE/tarballs/sendonce-1.0.0.tgz\n');
  writeFileSync(join(folder, '.gitignore'), 'node_modules\nscripts\nuploads\n');
  writeFileSync(join(folder, 'npm'), npm, { mode: 0o755 });
  const settings = ['user.name=Test', 'user.email=test@example.org', 'commit.gpgsign=false'];
  await git('init');
  await git('add', '--all');
  await git(...settings.flatMap((each) => ['-c', each]), 'commit', '--message=Start');
}, 60_000);
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function release(signal = ''): Promise<string> {
  writeFileSync(join(folder, 'uploads'), '');
  const variables = { PATH: `${folder}${delimiter}${process.env.PATH}`, SIGNAL: signal };
  return run(process.execPath, ['scripts/release/publish.ts', 'https://example.org/owner/name'], folder, variables);
}

it('an undisturbed release uploads the tarball', { timeout: 60_000 }, async () => {
  await release();
  expect(uploads()).toBe('./tarballs/sendonce-1.0.0.tgz\n');
});

it.for(['INT', 'TERM', 'HUP'])(
  'after a SIG%s that npm does not get, nothing is uploaded and the files are restored',
  { timeout: 60_000 },
  async (signal) => {
    await expect(release(signal)).rejects.toThrow(`Stopped by SIG${signal}`);
    expect(uploads()).toBe('');
    expect(await git('status', '--porcelain')).toBe('');
  },
);
