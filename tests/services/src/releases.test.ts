import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { checkOut } from './releases.ts';

test('a release is checked out from a whole clone, and a shallow clone is told how to fetch it', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'sendonce-checkout-test-'));
  const [whole = '', shallow = '', out = ''] = ['whole', 'shallow', 'out'].map((name) => join(folder.path, name));
  const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false'].flatMap((s) => ['-c', s]);
  const git = (...args: string[]) => execFileSync('git', [...settings, ...args], { cwd: whole, encoding: 'utf8' });
  mkdirSync(whole);
  git('init', '--quiet');
  for (const text of ['released', 'current']) {
    writeFileSync(join(whole, 'file'), text);
    git('add', 'file');
    git('commit', '--quiet', '--message', text);
  }
  const release = git('rev-parse', 'HEAD~').trim();
  git('clone', '--quiet', '--depth', '1', pathToFileURL(whole).href, shallow);

  checkOut(release, out, [], whole);
  expect(readFileSync(join(out, 'file'), 'utf8')).toBe('released');
  expect(() => checkOut(release, out, [], shallow)).toThrow(/lacks that commit.*git fetch --unshallow/);
});
