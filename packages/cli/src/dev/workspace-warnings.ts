/**
 * Finds what goes wrong if one `dev` starts several packages of a workspace, as with `turbo dev`. Nothing is refused, since the command may
 * start only one of them, or none.
 */
import { relative } from 'node:path';
import { databasesByVariable, packagesBelow, readOwnEnvFiles, type Source } from '@sendonce/testing/internal';
import { outdatedIn } from './installed.ts';

export function workspaceWarnings(folder: string, environment: Source): string[] {
  const packages = packagesBelow(folder).map((path) => ({ path, name: relative(folder, path) }));
  const outdated = packages.flatMap(({ path, name }) => {
    const found = outdatedIn(path);
    if (found === null) return [];
    return `${name} has ${found.name} ${found.version}, which would not refuse a real server. Upgrade it before you start it.`;
  });
  const uses = packages.flatMap(({ path, name }) => {
    const databases = databasesByVariable([{}, ...readOwnEnvFiles(path, 'development', environment)]);
    return Array.from(databases, ([variable, database]) => ({ name, variable, database }));
  });
  const shared = [...Map.groupBy(uses, ({ variable }) => variable)]
    .filter(([, users]) => new Set(users.map(({ database }) => database)).size > 1)
    .map(
      ([variable, users]) =>
        `${users.map(({ name }) => name).join(', ')} name different databases in ${variable}, but share one under this command. To keep them apart, put "sendonce dev --" into each package's own script.`,
    );
  return [...outdated, ...shared].map((text) => `Warning   ${text}`);
}
