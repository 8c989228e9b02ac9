import type { CompressionCodec } from '@sendonce/foundation';
import { importNative } from './peer-package.ts';
import { blocksOf, decompressSnappy, framed } from './snappy-framing.ts';

/** As `gzipAsyncFromBytes`. */
const asyncFromBytes = 64 * 1024;

type SnappyPackage = Pick<typeof import('snappy'), 'compress' | 'compressSync' | 'uncompressSync'>;

/** Only versions before 7 have this function, and their `compress` takes a callback. */
const isSupported = (snappy: object): boolean => !('isValidCompressed' in snappy);

async function loadPortableCodec(): Promise<CompressionCodec> {
  const { compress, decompress } = await import('@stablelib/snappy');
  return {
    name: 'snappy',
    id: 2,
    compress: (bytes) => framed(blocksOf(bytes).map((block) => compress(block))),
    decompress: (bytes, maxBytes) => decompressSnappy(bytes, maxBytes, decompress),
  };
}

/** @throws {ConfigError} when `importPackage` rejects. */
export async function loadSnappyCodec(importPackage?: () => Promise<unknown>): Promise<CompressionCodec> {
  const snappy = await importNative<SnappyPackage>('snappy', 'snappy', importPackage, isSupported);
  if (snappy === null) return await loadPortableCodec();
  return {
    name: 'snappy',
    id: 2,
    compress: (bytes) => {
      const blocks = blocksOf(bytes);
      if (bytes.length < asyncFromBytes) return framed(blocks.map((block) => snappy.compressSync(block)));
      return Promise.all(blocks.map((block) => snappy.compress(block))).then(framed);
    },
    decompress: (bytes, maxBytes) =>
      decompressSnappy(bytes, maxBytes, (block) => snappy.uncompressSync(block, { asBuffer: true }) as Buffer),
  };
}
