/** Finds the workspace or repository that a folder belongs to. The name of its development data depends on the result. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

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
