// LZ4 without a native package. Only the blocks are left to `lz4js`: its frames have linked blocks, which Kafka refuses, and its decoder checks
// nothing, so `lz4-frame.ts` checks each block first. A frame's own checksums are not verified, since the batch's CRC covers the same bytes.
//
// The format lets a decoder refuse a block whose last match starts within its last 12 bytes, and the reference decoder does. `lz4js` keeps only
// 10 bytes free. So it gets each block without its last two bytes, and those are added to the literals that end the block.

import type { CompressionCodec } from '@sendonce/foundation';
import {
  checkLz4Frame,
  decompressedBlockBytes,
  decompressedFrameBytes,
  notCompressedBit,
  readFrameHeader,
  walkBlocks,
} from './lz4-frame.ts';

type Library = Pick<typeof import('lz4js'), 'compressBlock' | 'decompressBlock' | 'compressBound'>;

/** Java's header: the magic, independent blocks of at most 64 KiB, and the checksum of those settings. */
const frameHeader = Uint8Array.of(0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82);
const blockBytesMax = 64 * 1024;
const blockLengthBytes = 4;
const heldBackBytes = 2;
const hashTableSize = 1 << 16;

/** Returns the start of a sequence that has only literals. */
function literalsToken(count: number): Uint8Array {
  if (count < 15) return Uint8Array.of(count << 4);
  const rest = count - 15;
  return Uint8Array.of(0xf0, ...new Uint8Array(Math.floor(rest / 255)).fill(255), rest % 255);
}

/** Returns `null` if compression does not make the block smaller. */
function compressedBlock(library: Library, block: Uint8Array, hashTable: Uint32Array): Buffer | null {
  const output = Buffer.allocUnsafe(library.compressBound(block.length));
  const end = library.compressBlock(block, output, 0, block.length - heldBackBytes, hashTable.fill(0));
  let whole: Buffer | null = null;
  decompressedBlockBytes(output, 0, end, (lastAt, literals) => {
    const tail = block.subarray(block.length - literals - heldBackBytes);
    const joined = Buffer.concat([output.subarray(0, lastAt), literalsToken(tail.length), tail]);
    if (joined.length < block.length) whole = joined;
  });
  return whole;
}

function compress(library: Library, bytes: Uint8Array, hashTable: Uint32Array): Buffer {
  const parts: Uint8Array[] = [frameHeader];
  for (let at = 0; at < bytes.length; at += blockBytesMax) {
    const block = bytes.subarray(at, at + blockBytesMax);
    const compressed = compressedBlock(library, block, hashTable);
    const length = Buffer.allocUnsafe(blockLengthBytes);
    length.writeUInt32LE(compressed?.length ?? notCompressedBit + block.length);
    parts.push(length, compressed ?? block);
  }
  const endMark = new Uint8Array(blockLengthBytes);
  return Buffer.concat([...parts, endMark]);
}

function decompress(library: Library, bytes: Uint8Array, maxBytes: number): Buffer {
  const frame = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  checkLz4Frame(frame, maxBytes);
  const header = readFrameHeader(frame);
  const output = Buffer.alloc(decompressedFrameBytes(frame, header, maxBytes));
  let at = 0;
  walkBlocks(frame, header, (start, end, isStored) => {
    if (isStored) at += frame.copy(output, at, start, end);
    else at = library.decompressBlock(frame, output, start, end - start, at);
  });
  return output;
}

export async function loadPortableLz4(): Promise<CompressionCodec> {
  const library: Library = await import('lz4js');
  const hashTable = new Uint32Array(hashTableSize);
  return {
    name: 'lz4',
    id: 3,
    compress: (bytes) => compress(library, bytes, hashTable),
    decompress: (bytes, maxBytes) => decompress(library, bytes, maxBytes),
  };
}
