import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { checkOut } from '@sendonce/test-services/releases';
import { publishedWorkspaces, repositoryRoot, type Workspace } from '../workspaces.ts';
import { entryPoints } from './entry-points.ts';
import { linkPackages } from './link-packages.ts';

/** What declarations do not show: the names that exist at run time by entry point, and the commands under `bin`. */
export type Names = Readonly<Record<string, readonly string[]>>;

/** What a version offers to programs. */
export interface Offer {
  /** The folder with the version's `packages`, whose declarations are built. */
  readonly root: string;
  readonly names: Names;
}

export const offerOfBuild = (): Offer => ({ root: repositoryRoot, names: namesIn(repositoryRoot, []) });

/** Builds a release's declarations from its commit. A commit never changes, so the result is kept in `.cache`. */
export function offerOfRelease(commit: string): Offer {
  const root = join(repositoryRoot, '.cache/api', commit);
  const namesFile = join(root, 'names.json');
  if (!existsSync(namesFile)) {
    checkOut(commit, root);
    const packages = publishedWorkspaces(root);
    linkPackages(root, packages);
    for (const workspace of inBuildOrder(packages)) buildDeclarations(root, workspace);
    // This file marks the folder as complete, so it is written last.
    writeFileSync(namesFile, JSON.stringify(namesIn(root, ['--conditions=@sendonce/source'])));
  }
  return { root, names: JSON.parse(readFileSync(namesFile, 'utf8')) as Names };
}

function inBuildOrder(packages: readonly Workspace[]): Set<Workspace> {
  const withDependencies = (workspace: Workspace): Workspace[] => {
    const needed = { ...workspace.manifest.dependencies, ...workspace.manifest.peerDependencies };
    return [...packages.filter(({ manifest }) => manifest.name in needed).flatMap(withDependencies), workspace];
  };
  return new Set(packages.flatMap(withDependencies));
}

function buildDeclarations(root: string, { folder, manifest }: Workspace): void {
  if (manifest.name !== '@sendonce/kafkajs') {
    const project = join(folder, 'tsconfig.build.json');
    execFileSync('tsc', ['-p', project, '--emitDeclarationOnly', '--noCheck'], { cwd: root, stdio: 'inherit' });
    return;
  }
  // The alias's declarations are one line, which passes on KafkaJS's own. Only its run-time names can differ.
  const file = join(folder, 'dist/index.d.cts');
  mkdirSync(dirname(join(root, file)), { recursive: true });
  copyFileSync(join(repositoryRoot, file), join(root, file));
}

/** Loads a version's entry points in a process of their own, since two versions in one process would share state. */
function namesIn(root: string, nodeOptions: readonly string[]): Names {
  const program = `const names = {};
    for (const specifier of process.argv.slice(1)) names[specifier] = Object.keys(await import(specifier));
    console.log(JSON.stringify(names));`;
  const specifiers = entryPoints(root).map(({ specifier }) => specifier);
  const args = [...nodeOptions, '--input-type=module', '--eval', program, ...specifiers];
  const exported = JSON.parse(execFileSync(process.execPath, args, { cwd: root, encoding: 'utf8' })) as Names;
  return { ...exported, bin: publishedWorkspaces(root).flatMap(({ manifest }) => Object.keys(manifest.bin ?? {})) };
}
