import type { CompressionCodec } from '@sendonce/foundation';
import { decompressedTooLarge, decompressionFailed } from './decompression-error.ts';
import { checkLz4Frame } from './lz4-frame.ts';
import { importNative } from './peer-package.ts';
import { loadPortableLz4 } from './portable-lz4.ts';

/** As `gzipAsyncFromBytes`. */
const asyncFromBytes = 64 * 1024;

type Lz4Package = Pick<typeof import('lz4-napi'), 'compressFrame' | 'compressFrameSync' | 'decompressFrameSync'>;

/** Versions before 2.9 cannot read or write frames synchronously. */
const isSupported = (lz4: object): boolean => 'decompressFrameSync' in lz4;

/** @throws {ConfigError} when `importPackage` rejects. */
export async function loadLz4Codec(importPackage?: () => Promise<unknown>): Promise<CompressionCodec> {
  const lz4 = await importNative<Lz4Package>('lz4', 'lz4-napi', importPackage, isSupported);
  if (lz4 === null) return await loadPortableLz4();
  return {
    name: 'lz4',
    id: 3,
    compress: (bytes) =>
      bytes.length < asyncFromBytes ? lz4.compressFrameSync(asBuffer(bytes)) : lz4.compressFrame(bytes),
    decompress: (bytes, maxBytes) => {
      const frame = asBuffer(bytes);
      checkLz4Frame(frame, maxBytes);
      let decompressed: Buffer;
      try {
        decompressed = lz4.decompressFrameSync(frame);
      } catch (error) {
        throw decompressionFailed('lz4', (error as Error).message, error);
      }
      if (decompressed.length > maxBytes) throw decompressedTooLarge('lz4', maxBytes);
      return decompressed;
    },
  };
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
