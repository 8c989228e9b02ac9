import { posix } from 'node:path';
import { entryPointsOf, readManifest, repositoryRoot, sdkWorkspaces } from '../workspaces.ts';

/** An entry point of the package `sendonce`. */
export interface SdkEntryPoint {
  /** What users import, such as `sendonce/consumer-dedup/redis`. */
  readonly specifier: string;
  /** Its files in `dist`, without their extensions. Aliases have the same name. */
  readonly name: string;
  /** The specifier of the same module in the separate packages. */
  readonly original: string;
}

/** The entry points that the root manifest exports. The files of `sendonce` itself are named `index`, and hold the client. */
export function sdkEntryPoints(): SdkEntryPoint[] {
  return entryPointsOf(readManifest(repositoryRoot)).map(({ subpath, esm }) => {
    const name = esm.replace(/^\.\/dist\/|\.js$/g, '');
    return {
      specifier: posix.join('sendonce', subpath),
      name,
      original: `@sendonce/${name === 'index' ? 'client' : name}`,
    };
  });
}

/** By specifier, the built module of every entry point of the packages in `sendonce`, internal ones included, as a path from the repository's root. */
export function builtModules(): Map<string, string> {
  return new Map(
    sdkWorkspaces().flatMap(({ folder, manifest }) =>
      entryPointsOf(manifest).map(({ subpath, esm }) => [posix.join(manifest.name, subpath), posix.join(folder, esm)]),
    ),
  );
}
