import zlib from 'node:zlib';
import { decompressSnappy } from '@sendonce/kafka-protocol/record-batch';
import { decompress as decompressBlock } from '@stablelib/snappy';
import { Codecs } from '../original.ts';

/** For one record batch. kafkajs has no limit, so this is far above what producers write. */
export const maxDecompressedBytes = 1024 * 1024 * 1024;

const [snappy, lz4, zstd] = [2, 3, 4];

/** With the codec that is registered in `CompressionCodecs`, or else a built-in one. */
export async function decompress(id: number, bytes: Buffer): Promise<Uint8Array> {
  try {
    const registered = Codecs[id]?.();
    if (registered !== undefined) return await registered.decompress(bytes);
  } catch (error) {
    if ((error as Error | null)?.name !== 'KafkaJSNotImplemented') throw error;
  }
  // In JavaScript, because an application's bundler cannot include the native package `snappy`.
  if (id === snappy) return decompressSnappy(bytes, maxDecompressedBytes, decompressBlock);
  if (id === zstd && zlib.zstdDecompressSync !== undefined)
    return zlib.zstdDecompressSync(bytes, { maxOutputLength: maxDecompressedBytes });
  const example = id === lz4 ? ', such as that of the package kafkajs-lz4' : '';
  throw new Error(`It needs a codec in CompressionCodecs[${id}]${example}.`);
}
