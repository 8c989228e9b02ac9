import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { releases } from '@sendonce/test-services/releases';
import { expect, it } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';

it('the tests and the changelog name the same releases, from the oldest in the changelog on', () => {
  const changelog = readFileSync(join(repositoryRoot, 'CHANGELOG.md'), 'utf8');
  const commits = changelog.match(/(?<=^Commit `)\w+/gm)!.toReversed();
  expect(releases.slice(releases.indexOf(commits[0]!))).toEqual(commits);
});
