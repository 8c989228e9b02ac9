import type { CodecName, CompressionCodec } from '@sendonce/foundation';
import { ConfigError } from '@sendonce/foundation';
import { codecLoaders } from '#codecs';

/**
 * Loads a codec on demand. Gzip and zstd are built into Node. Snappy and lz4 use the native packages `snappy` and `lz4-napi`, and
 * slower JavaScript where those are missing.
 *
 * @param importPackage Imports the codec's package, e.g. `() => import('snappy')`. Needed under strict package managers when it
 * is the caller's dependency. If it resolves with `null`, the codec runs in JavaScript.
 * @throws {ConfigError} if `importPackage` rejects (with the install command).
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
