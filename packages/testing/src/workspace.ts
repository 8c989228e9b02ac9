/** Finds the workspace or repository that a folder belongs to, and its packages. The name of its development data depends on the result. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { basename, dirname, join, sep } from 'node:path';

/** Returns a folder and those above it, the nearest first. */
export const ancestorsOf = (folder: string): string[] =>
  dirname(folder) === folder ? [folder] : [folder, ...ancestorsOf(dirname(folder))];

/** Returns `null` if the folder has no readable `package.json`. */
export function manifestIn(folder: string): Readonly<Record<string, unknown>> | null {
  try {
    return Object(JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')));
  } catch {
    return null;
  }
}

const isRoot = (folder: string): boolean =>
  ['.git', 'pnpm-workspace.yaml'].some((name) => existsSync(join(folder, name))) ||
  manifestIn(folder)?.workspaces !== undefined;

/** Returns the nearest root at or above `folder`, or `null` outside a workspace. */
export const workspaceRootOf = (folder: string): string | null => ancestorsOf(folder).find(isRoot) ?? null;

/** pnpm, Nx and a plain repository do not list their packages in `package.json`. */
const usualPlaces = ['*', '*/*', '*/*/*', '*/*/*/*'];
const holdsNoPackage = ['node_modules', 'fixtures', '__fixtures__', 'vendor'];

/** Returns the folders of the workspace's packages that lie below `folder`. */
export function packagesBelow(folder: string): string[] {
  const root = workspaceRootOf(folder);
  if (root === null) return [];
  const { workspaces } = manifestIn(root) ?? {};
  const listed: unknown = Object(workspaces).packages ?? workspaces;
  const [cwd, patterns] = Array.isArray(listed) ? [root, listed.map(String)] : [folder, usualPlaces];
  const find = (places: readonly string[]): string[] =>
    globSync(
      places.map((place) => join(place, '{package,project}.json')),
      { cwd, exclude: (path) => holdsNoPackage.includes(basename(path)) },
    ).map((path) => dirname(join(cwd, path)));
  const excluded = find(patterns.filter((each) => each.startsWith('!')).map((each) => each.slice(1)));
  const found = new Set(find(patterns.filter((each) => !each.startsWith('!'))));
  return [...found].filter((each) => each.startsWith(join(folder, sep)) && !excluded.includes(each)).sort();
}
