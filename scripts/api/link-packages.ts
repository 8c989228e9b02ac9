import { mkdirSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Workspace } from '../workspaces.ts';

/** Makes a release's files import these packages of their own. Every other name leads to this checkout's package. */
export function linkPackages(folder: string, workspaces: readonly Workspace[]): void {
  for (const workspace of workspaces) {
    const link = join(folder, 'node_modules', workspace.manifest.name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(folder, workspace.folder), link, 'junction');
  }
}
