import { globSync } from 'node:fs';
import { basename, normalize } from 'node:path';
import { expect, it } from 'vitest';
import { isOfKind } from './test-kinds.ts';
import { listWorkspaces, repositoryRoot } from './workspaces.ts';

const testsIn = (folder: string) => globSync(`${folder}/{src,test}/**/*.test.ts`, { cwd: repositoryRoot });

it('no test file has a misspelt or a second ending, which would give it to another command than its author meant', () => {
  const odd = listWorkspaces()
    .flatMap(({ folder }) => testsIn(folder))
    .filter((file) => !/^[\w-]+(\.\d+)?(\.(ci|long|weekly))?\.test\.ts$/.test(basename(file)));
  expect(odd).toEqual([]);
});

it('npm test keeps tests of every package, and the whole path on real servers', () => {
  const kept = (folder: string) => testsIn(folder).filter((file) => !isOfKind(file, 'ci', 'long', 'weekly'));
  expect(listWorkspaces().filter(({ folder }) => kept(folder).length === 0)).toEqual([]);
  expect(kept('packages/client')).toContain(normalize('packages/client/test/services.test.ts'));
});
