import { globSync } from 'node:fs';
import { expect, it } from 'vitest';
import { broadPatterns, broadTests } from './broad-tests.ts';
import { listWorkspaces, repositoryRoot } from './workspaces.ts';

const find = (pattern: string) => globSync(pattern, { cwd: repositoryRoot });

it('each pattern of the broad tests matches a file', () => {
  expect(broadPatterns.filter((pattern) => find(pattern).length === 0)).toEqual([]);
});

it('npm test keeps tests of every package, and the whole path on real servers', () => {
  const broad = broadTests();
  const kept = (folder: string) =>
    find(`${folder}/{src,test}/**/*.test.ts`).filter((file) => !file.includes('.long.') && !broad.includes(file));
  expect(listWorkspaces().filter(({ folder }) => kept(folder).length === 0)).toEqual([]);
  expect(kept('packages/client')).toContain('packages/client/test/services.test.ts');
});
