import type { CompressionCodec } from './codec.ts';
import { peerPackageMissing } from './peer-package.ts';
import { blocksOf, decompressSnappy, framed } from './snappy-framing.ts';

/** As `gzipAsyncFromBytes`. */
const asyncFromBytes = 64 * 1024;

type SnappyPackage = Pick<typeof import('snappy'), 'compress' | 'compressSync' | 'uncompressSync'>;

/** @throws {ConfigError} when the package is missing. */
export async function loadSnappyCodec(importPackage?: () => Promise<unknown>): Promise<CompressionCodec> {
  const missing = peerPackageMissing('snappy', 'snappy');
  const snappy: SnappyPackage =
    importPackage === undefined
      ? await import('snappy').catch(missing)
      : ((await importPackage().catch(missing)) as SnappyPackage);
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
