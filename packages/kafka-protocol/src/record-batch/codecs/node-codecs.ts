import type { CodecName, CompressionCodec } from '@sendonce/foundation';
import { loadLz4Codec } from './lz4-codec.ts';
import { loadSnappyCodec } from './snappy-codec.ts';
import { gzipCodec, zstdCodec } from './zlib-codecs.ts';

/** Gzip and zstd come with Node; the others are packages. */
export const codecLoaders: Readonly<
  Record<CodecName, (importPackage?: () => Promise<unknown>) => Promise<CompressionCodec>>
> = {
  gzip: async () => gzipCodec,
  snappy: loadSnappyCodec,
  lz4: loadLz4Codec,
  zstd: async () => zstdCodec(),
};
