import { ConfigError } from '../../errors/errors.ts';

/**
 * For the `catch` of an optional peer dependency's `import()`, at the place of the import: bundlers then leave a package out that is not
 * installed, instead of stopping.
 * @returns a function that throws a `ConfigError`, which names the package and the command that installs it.
 */
export function peerPackageMissing(codec: string, packageName: string): (cause: unknown) => never {
  return (cause) => {
    throw new ConfigError(
      `Compression '${codec}' needs the package ${packageName}, which could not be loaded. Run: npm install ${packageName}`,
      ['compression'],
      { cause },
    );
  };
}
