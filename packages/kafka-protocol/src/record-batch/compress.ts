import type { CompressionCodec } from '@sendonce/foundation';
import { ConfigError } from '@sendonce/foundation';
import { batchHeaderBytes, sealCompressedBatch } from './header.ts';

type Compressor = Omit<CompressionCodec, 'decompress'> & Partial<Pick<CompressionCodec, 'decompress'>>;

function compressedBatch(batch: Buffer, codec: Compressor, section: unknown): Buffer {
  if (!(section instanceof Uint8Array)) {
    throw new ConfigError(`Compression codec ${codec.name} must return a Uint8Array, or a promise of one.`, [
      'compression',
    ]);
  }
  // Not from Node's shared slab: the batch may wait for its acknowledgement for minutes.
  const compressed = Buffer.allocUnsafeSlow(batchHeaderBytes + section.length);
  batch.copy(compressed, 0, 0, batchHeaderBytes);
  compressed.set(section, batchHeaderBytes);
  sealCompressedBatch(compressed, codec.id);
  return compressed;
}

/**
 * Returns a compressed copy of an uncompressed batch, with updated attributes and CRC and the same producer ID, epoch and
 * sequence. The input must not change until it is done. Errors from the codec are passed on.
 * @throws {ConfigError} if the codec returns anything but bytes.
 */
export function compressBatch(batch: Buffer, codec: Compressor): Buffer | Promise<Buffer> {
  const section = codec.compress(batch.subarray(batchHeaderBytes));
  if (section instanceof Uint8Array) return compressedBatch(batch, codec, section);
  return Promise.resolve(section).then((resolved) => compressedBatch(batch, codec, resolved));
}
