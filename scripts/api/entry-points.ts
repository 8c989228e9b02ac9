import { join, posix } from 'node:path';
import { publishedWorkspaces, repositoryRoot, type Workspace } from '../workspaces.ts';

export interface EntryPoint {
  readonly folder: string;
  /** What users import, such as `@sendonce/producer-core/testing`. */
  readonly specifier: string;
  /** Absolute paths of the built files. */
  readonly declarations: string;
  readonly module: string;
}

function entryPointsIn(root: string, { folder, manifest }: Workspace): EntryPoint[] {
  return Object.entries(manifest.exports ?? {}).flatMap(([subpath, target]) => {
    if (typeof target === 'string') return [];
    return {
      folder,
      specifier: posix.join(manifest.name, subpath),
      declarations: join(root, folder, typeof target.types === 'string' ? target.types : target.types.default),
      module: join(root, folder, target.default),
    };
  });
}

/** The entry points of this checkout, or of the release in the folder `root`. */
export const entryPoints = (root: string = repositoryRoot): EntryPoint[] =>
  publishedWorkspaces(root).flatMap((workspace) => entryPointsIn(root, workspace));
