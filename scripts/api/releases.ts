import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Manifest, publishedWorkspaces, repositoryRoot } from '../workspaces.ts';
import { findBreaks } from './compare-modules.ts';
import type { Break } from './compare-types.ts';
import { entryPoints, extract } from './extract.ts';
import { type Files, unifiedDiff, writeFiles } from './files.ts';

/**
 * The newest release's folder: a declaration file for each entry point, and `names.json`. It stands for all earlier releases, since each was
 * checked against the one before.
 */
const releasesFolder = join(repositoryRoot, 'etc/releases');

/** What declarations do not show: the names that exist at run time by entry point, commands, and npm scripts. */
type Names = Readonly<Record<string, readonly string[]>>;

/** Outside the release promise. What other packages export from these is checked as theirs. */
const isInternal = (name: string): boolean => name === 'postgres' || name.endsWith('.internal');

/** Benchmarks and chaos suites measure this repository, and no program depends on them. */
const isMeasurement = (at: string): boolean => /^npm run (bench|chaos):/.test(at);

const baseName = (specifier: string): string => specifier.replace(/^@[^/]+\//, '').replaceAll('/', '.');

async function currentNames(): Promise<Names> {
  const { scripts = {} } = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8')) as Manifest;
  const names: Record<string, string[]> = {
    'npm run': Object.keys(scripts),
    bin: publishedWorkspaces().flatMap(({ manifest }) => Object.keys(manifest.bin ?? {})),
  };
  for (const { specifier, module } of entryPoints())
    names[baseName(specifier)] = Object.keys(await import(pathToFileURL(module).href));
  for (const name of Object.keys(names).filter(isInternal)) delete names[name];
  return names;
}

export const recordedRelease = (): string => readdirSync(releasesFolder)[0]!;

/** Removes docstrings and blank lines. A declaration may follow its docstring on the same line. */
export const withoutComments = (text: string): string => text.replace(/^ *\/\*\*[\s\S]*?\*\/[ \n]?|^\s*\n/gm, '');

/** The built API as a release records it: declarations without comments, by file name. */
function currentDeclarations(): Files {
  const entries = entryPoints();
  return new Map(
    entries.map((entry) => {
      let text = withoutComments(extract(entry));
      // Each package refers to the others of its own release.
      for (const { specifier } of entries) text = text.replaceAll(`'${specifier}'`, `'./${baseName(specifier)}.js'`);
      return [`${baseName(entry.specifier)}.d.ts`, text];
    }),
  );
}

export async function recordRelease(release: string): Promise<void> {
  const folder = join(releasesFolder, release);
  if (existsSync(folder)) throw new Error(`Release ${release} is already recorded, and a release never changes.`);
  const files = new Map(currentDeclarations()).set('names.json', `${JSON.stringify(await currentNames())}\n`);
  rmSync(releasesFolder, { recursive: true });
  writeFiles(folder, files);
}

/** How the built declarations differ from those of `release`, as a unified diff. */
export function differenceFrom(release: string): string {
  const folder = join(releasesFolder, release);
  const declarations = readdirSync(folder).filter((file) => file.endsWith('.d.ts'));
  const released = new Map(declarations.map((file) => [file, readFileSync(join(folder, file), 'utf8')]));
  return unifiedDiff(released, currentDeclarations());
}

/** What the build no longer offers to programs written against `release`. */
export async function breaksSince(release: string): Promise<Break[]> {
  const folder = join(releasesFolder, release);
  const names = JSON.parse(readFileSync(join(folder, 'names.json'), 'utf8')) as Names;
  const modules = entryPoints()
    .map(({ specifier, declarations }) => {
      const name = baseName(specifier);
      return { name, released: join(folder, `${name}.d.ts`), current: declarations, values: names[name] ?? [] };
    })
    .filter(({ name, released }) => !isInternal(name) && existsSync(released));
  return [...removedNames(names, await currentNames()), ...findBreaks(modules)];
}

export function removedNames(released: Names, current: Names): Break[] {
  return Object.entries(released).flatMap(([group, names]) => {
    const kept = current[group];
    const removed = kept ? names.filter((name) => !kept.includes(name)).map((name) => `${group} ${name}`) : [group];
    return removed.filter((at) => !isMeasurement(at)).map((at) => ({ at, problem: 'was removed' }));
  });
}

export const linesOf = (breaks: readonly Break[]): string[] => [
  ...new Set(breaks.map(({ at, problem }) => `${at} ${problem}`)),
];
