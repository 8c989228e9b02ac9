import { existsSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import { isOfKind } from './test-kinds.ts';
import { listFiles, listWorkspaces, readManifest, repositoryRoot } from './workspaces.ts';

// Turbo skips a package that lacks a task's script, and repeats a result although a file that it does not know of has changed.
// Both would look like a pass. `npm run boundaries -w scripts` covers imports; these tests cover the scripts, and files that are read by path.
const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');

/** These name a path outside their package, but no unit test's result depends on an undeclared file there. */
const harmless = [
  // The paths lead to downloads and to commits, which never change.
  'tests/services/src/releases.ts',
  'tests/services/src/repository.ts',
  // The patched files belong to the simulation's dependencies.
  'tests/simulation/src/patched-sources.test.ts',
];

/** The targets of each `join(import.meta.dirname, '…')` in a file, from the repository's root. */
function pathsNamedIn(file: string): string[] {
  return [...read(file).matchAll(/import\.meta\.dirname((?:,\s*['`][^'`]*['`])+)/g)].map(([, parts]) =>
    posix.join(posix.dirname(file), ...parts!.match(/[^'`,\s]+/g)!),
  );
}

function declaredInputsOf(folder: string): string[] {
  const file = `${folder}/turbo.json`;
  if (!existsSync(join(repositoryRoot, file))) return [];
  const { tasks } = JSON.parse(read(file)) as { tasks: { unit: { inputs: string[] } } };
  return tasks.unit.inputs.map((input) => input.replace('$TURBO_ROOT$/', ''));
}

describe.each(listWorkspaces())('$folder', ({ folder, manifest }) => {
  it('has the scripts that turbo runs', () => {
    expect(manifest.scripts).toMatchObject({
      typecheck: expect.stringContaining('tsc -p .'),
      unit: 'node ../../scripts/run-package-tests.ts',
      ...(manifest.private !== true && { 'publish-check': 'node ../../scripts/check-publish.ts' }),
    });
  });

  it('lists in its turbo.json each file outside it that its unit tests read', () => {
    const declared = declaredInputsOf(folder);
    const undeclared = listFiles(folder, '{*,{src,examples}/**/*}.ts')
      .filter((file) => !isOfKind(file, 'ci', 'long', 'weekly') && !harmless.includes(file))
      .flatMap(pathsNamedIn)
      .filter((path) => !`${path}/`.startsWith(`${folder}/`) && !declared.includes(path));
    expect(undeclared).toEqual([]);
  });
});

it('the root depends on no package, since a change to one would then rerun the tasks of all', () => {
  const { dependencies, devDependencies } = readManifest(repositoryRoot);
  expect(Object.keys({ ...dependencies, ...devDependencies }).filter((name) => name.startsWith('@sendonce/'))).toEqual(
    [],
  );
});
