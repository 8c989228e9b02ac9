import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot, type Workspace } from '../workspaces.ts';
import { entryPointsOf, extract } from './extract.ts';

/**
 * `etc/api/` of each published package shows what it exports, one report for each entry point, so that a review sees every change.
 * Returns the reports that are stale; with `update` it rewrites them instead.
 */
export function staleReports(workspace: Workspace, update: boolean): string[] {
  const folder = `${workspace.folder}/etc/api`;
  const pathOf = (file: string): string => join(repositoryRoot, folder, file);
  const reports = new Map(entryPointsOf(workspace).map((entry) => [`${entry.name}.api.md`, extract(entry).report]));
  mkdirSync(pathOf('.'), { recursive: true });
  const stale = [...new Set([...readdirSync(pathOf('.')), ...reports.keys()])].filter(
    (file) => !existsSync(pathOf(file)) || readFileSync(pathOf(file), 'utf8') !== reports.get(file),
  );
  if (!update) return stale.map((file) => `${folder}/${file}`);
  for (const file of stale) {
    const report = reports.get(file);
    if (report === undefined) rmSync(pathOf(file));
    else writeFileSync(pathOf(file), report);
    console.log(`updated ${folder}/${file}`);
  }
  return [];
}
