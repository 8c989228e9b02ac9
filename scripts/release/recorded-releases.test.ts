import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { releases } from '@sendonce/test-services/releases';
import { expect, it } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';

it('the tests know each release whose commit the changelog names, from their oldest on', () => {
  const changelog = readFileSync(join(repositoryRoot, 'CHANGELOG.md'), 'utf8');
  const commits = changelog.match(/(?<=^Commit `)\w+/gm)!.toReversed();
  expect(releases).toEqual(commits.slice(commits.indexOf(releases[0]!)));
});
