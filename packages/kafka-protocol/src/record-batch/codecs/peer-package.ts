import { ConfigError } from '../../errors/errors.ts';

/** Returns a function that throws a `ConfigError`, which names the package and the command that installs it. */
function peerPackageMissing(codec: string, packageName: string): (cause: unknown) => never {
  return (cause) => {
    throw new ConfigError(
      `Compression '${codec}' needs the package ${packageName}, which could not be loaded. Run: npm install ${packageName}`,
      ['compression'],
      { cause },
    );
  };
}

/**
 * Imports a codec's native package, or resolves with `null` if there is none that loads on this machine.
 *
 * A bundler that follows this import fails on the package's binary. esbuild leaves an import alone if its name is a variable, and the comments
 * tell webpack, Turbopack and Vite to do the same. A bundle then looks for the package when it runs.
 *
 * @throws {ConfigError} when the caller's own `importPackage` rejects.
 */
export async function importNative<Package>(
  codec: string,
  packageName: string,
  importPackage?: () => Promise<unknown>,
): Promise<Package | null> {
  if (importPackage !== undefined)
    return (await importPackage().catch(peerPackageMissing(codec, packageName))) as Package | null;
  try {
    return await import(/* webpackIgnore: true */ /* @vite-ignore */ packageName);
  } catch {
    return null;
  }
}
