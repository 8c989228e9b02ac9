import { expect, it } from 'vitest';
import { readManifest, repositoryRoot } from '../workspaces.ts';
import { sdkEntryPoints } from './sdk-entry-points.ts';
import { listedSpecifiers } from './subpaths.testkit.ts';

it('the root manifest exports the subpaths that the manual lists, and no other', () => {
  expect(
    sdkEntryPoints()
      .map(({ specifier }) => specifier)
      .sort(),
  ).toEqual(listedSpecifiers().sort());
});

it('`typesVersions` gives the same declarations to compilers that ignore `exports`', () => {
  const subpaths = sdkEntryPoints().filter(({ specifier }) => specifier !== 'sendonce');
  const paths = subpaths.map(({ specifier, name }) => [specifier.replace('sendonce/', ''), [`./dist/${name}.d.ts`]]);
  expect(readManifest(repositoryRoot)).toHaveProperty('typesVersions', { '*': Object.fromEntries(paths) });
});
