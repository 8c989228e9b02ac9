import { codecLoaders } from '#codecs';
import { ConfigError } from '../../errors/errors.ts';
import type { CodecName, CompressionCodec } from './codec.ts';

/**
 * Loads a codec on demand. Gzip and zstd are built into Node; snappy needs the package `snappy`, and lz4 needs `lz4-napi`.
 *
 * @param importPackage Imports the codec's package, e.g. `() => import('snappy')`. Needed under strict package managers when it
 * is the caller's dependency.
 * @throws {ConfigError} if the package is missing (with the install command), or Node is too old for zstd.
 */
export async function loadCodec(name: CodecName, importPackage?: () => Promise<unknown>): Promise<CompressionCodec> {
  return await codecLoaders[name](importPackage);
}

/** Loads every available codec, for a reader that must handle any of them. */
export async function loadAvailableCodecs(): Promise<CompressionCodec[]> {
  const codecs: CompressionCodec[] = [];
  for (const load of Object.values(codecLoaders)) {
    try {
      codecs.push(await load());
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
    }
  }
  return codecs;
}
