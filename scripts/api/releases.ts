import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Manifest, publishedWorkspaces, repositoryRoot } from '../workspaces.ts';
import { findBreaks } from './compare-modules.ts';
import type { Break } from './compare-types.ts';
import { entryPoints, extract } from './extract.ts';

/** One folder a release: a declaration file for each entry point, and `names.json`. Never edited after it is recorded. */
const releasesFolder = join(repositoryRoot, 'etc/releases');

/** What declarations do not show: the names that exist at run time by entry point, commands, and npm scripts. */
type Names = Readonly<Record<string, readonly string[]>>;

const baseName = (specifier: string): string => specifier.replace(/^@[^/]+\//, '').replaceAll('/', '.');

async function currentNames(): Promise<Names> {
  const { scripts = {} } = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8')) as Manifest;
  const names: Record<string, string[]> = {
    'npm run': Object.keys(scripts),
    bin: publishedWorkspaces().flatMap(({ manifest }) => Object.keys(manifest.bin ?? {})),
  };
  for (const { specifier, module } of entryPoints())
    names[baseName(specifier)] = Object.keys(await import(pathToFileURL(module).href));
  return names;
}

export const recordedReleases = (): string[] => readdirSync(releasesFolder).sort();

export async function recordRelease(release: string): Promise<void> {
  const folder = join(releasesFolder, release);
  if (existsSync(folder)) throw new Error(`Release ${release} is already recorded, and a release never changes.`);
  const entries = entryPoints();
  const files = entries.map((entry) => {
    let text = extract(entry).rollup.replace(/^ *\/\*\*[\s\S]*?\*\/\n|^\s*\n/gm, '');
    // Each package refers to the others of its own release.
    for (const { specifier } of entries) text = text.replaceAll(`'${specifier}'`, `'./${baseName(specifier)}.js'`);
    return [`${baseName(entry.specifier)}.d.ts`, text] as const;
  });
  const names = `${JSON.stringify(await currentNames())}\n`;
  mkdirSync(folder, { recursive: true });
  for (const [file, text] of [...files, ['names.json', names] as const]) writeFileSync(join(folder, file), text);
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
    .filter(({ released }) => existsSync(released));
  return [...removedNames(names, await currentNames()), ...findBreaks(modules)];
}

export function removedNames(released: Names, current: Names): Break[] {
  return Object.entries(released).flatMap(([group, names]) => {
    const kept = current[group];
    const removed = kept ? names.filter((name) => !kept.includes(name)).map((name) => `${group} ${name}`) : [group];
    return removed.map((at) => ({ at, problem: 'was removed' }));
  });
}

/** A line for each break that is not accepted, and for each accepted one that no longer exists. */
export function unaccepted(breaks: readonly Break[], accepted: Readonly<Record<string, string>>): string[] {
  const lines = new Set(breaks.map(({ at, problem }) => `${at} ${problem}`));
  const obsolete = Object.keys(accepted).filter((line) => !lines.has(line));
  return [
    ...[...lines].filter((line) => !Object.hasOwn(accepted, line)),
    ...obsolete.map((line) => `"${line}" no longer applies: remove it from accepted-breaks.ts`),
  ];
}
