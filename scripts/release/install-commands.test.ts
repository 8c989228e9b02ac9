import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import { type Manifest, publishedWorkspaces, readManifest, repositoryRoot } from '../workspaces.ts';
import { forTestsOnly, installCommandOf, tarballOf } from './install-commands.ts';
import { withoutBraces } from './version-texts.ts';

// The release's rehearsal runs these commands, but only at night. This test notices at once when a package gains a dependency.
const manifests = [readManifest('.'), ...publishedWorkspaces().map(({ manifest }) => manifest)];
const requiredBy = ({ dependencies, peerDependencies, peerDependenciesMeta }: Manifest): string[] =>
  Object.keys({ ...dependencies, ...peerDependencies }).filter(
    (name) => name.startsWith('@sendonce/') && !peerDependenciesMeta?.[name]?.optional,
  );

it.each(publishedWorkspaces())(
  'the install command in $folder/README.md names current tarballs, and leaves no sendonce package for npm to look up',
  ({ folder }) => {
    const { command, modules } = installCommandOf(readFileSync(join(repositoryRoot, folder, 'README.md'), 'utf8'));
    const words = command.split(' ').filter((word) => word.includes('sendonce'));
    const tarballs = words.flatMap(withoutBraces).map((path) => basename(path));
    expect(tarballs).not.toEqual([]);
    expect(manifests.map(tarballOf)).toEqual(expect.arrayContaining(tarballs));

    const installed = manifests.filter((manifest) => tarballs.includes(tarballOf(manifest)));
    const needed = [...installed.flatMap(requiredBy), ...modules.map((module) => module.split('/', 2).join('/'))];
    expect(needed.filter((name) => !installed.some((manifest) => manifest.name === name))).toEqual([]);
  },
);

// npm moves every package of a line with `--save-dev` to `devDependencies`, and a later plain `npm install` leaves it there.
it.each(publishedWorkspaces())('$folder/README.md uses --save-dev for just the packages of tests', ({ folder }) => {
  const { command } = installCommandOf(readFileSync(join(repositoryRoot, folder, 'README.md'), 'utf8'));
  for (const line of command.split(' && ')) {
    const files = line.split(' ').flatMap(withoutBraces);
    const named = manifests.filter((manifest) => files.some((file) => basename(file) === tarballOf(manifest)));
    for (const { name } of named) expect(line.includes('--save-dev'), name).toBe(forTestsOnly.includes(name));
  }
});
