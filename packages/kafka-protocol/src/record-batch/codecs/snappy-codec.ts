import type { CompressionCodec } from './codec.ts';
import { decompressedTooLarge, decompressionFailed } from './decompression-error.ts';
import { peerPackageMissing } from './peer-package.ts';

/** As `gzipAsyncFromBytes`. */
const asyncFromBytes = 64 * 1024;

/**
 * Java's client frames snappy as snappy-java's streams do: a magic, two versions, then blocks of at most 32 KiB, each behind
 * its length. Some other clients write one bare block.
 */
const magic = Buffer.from([0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0]);
const frameHeader = Buffer.concat([magic, Buffer.from([0, 0, 0, 1, 0, 0, 0, 1])]);
const blockBytesMax = 32 * 1024;
const blockLengthBytes = 4;
/** Of the varint at a block's start. */
const declaredBytesMax = 5;

type SnappyPackage = Pick<typeof import('snappy'), 'compress' | 'compressSync' | 'uncompressSync'>;

function blocksOf(bytes: Uint8Array): Uint8Array[] {
  const blocks: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += blockBytesMax) blocks.push(bytes.subarray(at, at + blockBytesMax));
  return blocks;
}

function framed(compressed: readonly Uint8Array[]): Buffer {
  const parts: Uint8Array[] = [frameHeader];
  for (const block of compressed) {
    const length = Buffer.allocUnsafe(blockLengthBytes);
    length.writeInt32BE(block.length);
    parts.push(length, block);
  }
  return Buffer.concat(parts);
}

/** Calls `onBlock` with the position of each compressed block, with either framing. */
function walkBlocks(buffer: Buffer, onBlock: (start: number, end: number) => void): void {
  if (!buffer.subarray(0, magic.length).equals(magic)) {
    onBlock(0, buffer.length);
    return;
  }
  if (buffer.length < frameHeader.length) throw decompressionFailed('snappy', 'the frame header is truncated');
  for (let at = frameHeader.length; at < buffer.length; ) {
    const left = buffer.length - at - blockLengthBytes;
    const length = left >= 0 ? buffer.readInt32BE(at) : -1;
    if (length < 0 || length > left) throw decompressionFailed('snappy', `a block of ${length} bytes at byte ${at}`);
    at += blockLengthBytes + length;
    onBlock(at - length, at);
  }
}

/** Where a block's elements begin, behind the varint that says what it decompresses to. */
function elementsAt(buffer: Buffer, start: number, end: number): number {
  for (let at = start; at < Math.min(end, start + declaredBytesMax); at++) {
    if (buffer[at]! < 0x80) return at + 1;
  }
  throw decompressionFailed('snappy', 'a block without a length');
}

function declaredBytes(buffer: Buffer, start: number, elements: number): number {
  let bytes = 0;
  for (let at = start; at < elements; at++) bytes += (buffer[at]! & 0x7f) * 2 ** (7 * (at - start));
  return bytes;
}

/**
 * All blocks as one, which costs one call and one allocation however many and tiny they are: a block's copies reach back by a distance,
 * so they find the same bytes behind other blocks. Returns null when it would decompress to more than `maxBytes`.
 */
function joinedBlocks(buffer: Buffer, maxBytes: number): Buffer | null {
  let total = 0;
  let elementBytes = 0;
  walkBlocks(buffer, (start, end) => {
    const elements = elementsAt(buffer, start, end);
    total += declaredBytes(buffer, start, elements);
    elementBytes += end - elements;
  });
  // The package allocates what a block says.
  if (total > maxBytes) return null;
  const joined = Buffer.allocUnsafe(declaredBytesMax + elementBytes);
  let at = 0;
  for (let rest = total; ; rest = Math.floor(rest / 0x80)) {
    joined[at++] = rest < 0x80 ? rest : (rest & 0x7f) | 0x80;
    if (rest < 0x80) break;
  }
  walkBlocks(buffer, (start, end) => {
    at += buffer.copy(joined, at, elementsAt(buffer, start, end), end);
  });
  return joined.subarray(0, at);
}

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
    decompress: (bytes, maxBytes) => {
      const joined = joinedBlocks(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength), maxBytes);
      if (joined === null) throw decompressedTooLarge('snappy', maxBytes);
      try {
        return snappy.uncompressSync(joined, { asBuffer: true }) as Buffer;
      } catch (error) {
        throw decompressionFailed('snappy', (error as Error).message, error);
      }
    },
  };
}
