import { ConfigError } from '@sendonce/foundation';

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
 * @param isSupported Recognises a usable version. The application may have installed any version for its own use.
 * @throws {ConfigError} when the caller's own `importPackage` rejects.
 */
export async function importNative<Package>(
  codec: string,
  packageName: string,
  importPackage?: () => Promise<unknown>,
  isSupported: (found: object) => boolean = () => true,
): Promise<Package | null> {
  if (importPackage !== undefined)
    return (await importPackage().catch(peerPackageMissing(codec, packageName))) as Package | null;
  try {
    const found = await import(/* webpackIgnore: true */ /* @vite-ignore */ packageName);
    return isSupported(found) ? found : null;
  } catch {
    return null;
  }
}
