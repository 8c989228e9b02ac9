import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { listWorkspaces, repositoryRoot } from '../workspaces.ts';

const declaration = /(?<=^export const packageVersion = ')[^']*(?=';$)/m;

/** The source files that contain a package's version, with what is in them and what belongs there. */
export function versionFiles() {
  return listWorkspaces().flatMap(({ folder, manifest }) => {
    const file = join(repositoryRoot, folder, 'src', 'version.ts');
    if (!existsSync(file)) return [];
    const text = readFileSync(file, 'utf8');
    const written = declaration.exec(text)?.[0];
    const update = () => writeFileSync(file, text.replace(declaration, manifest.version));
    return [{ name: manifest.name, written, version: manifest.version, update }];
  });
}
