import { decompressedTooLarge, decompressionFailed } from './decompression-error.ts';

/**
 * Java's client frames snappy as snappy-java's streams do: a magic, two versions, then blocks of at most 32 KiB, each behind
 * its length. Some other clients write one bare block.
 */
const magic = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0);
const frameHeader = Uint8Array.of(...magic, 0, 0, 0, 1, 0, 0, 0, 1);
const blockBytesMax = 32 * 1024;
const blockLengthBytes = 4;
/** Of the varint at a block's start. */
const declaredBytesMax = 5;
/** The densest element copies 64 bytes and takes 3. */
const maxRatio = 22;

export function blocksOf(bytes: Uint8Array): Uint8Array[] {
  const blocks: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += blockBytesMax) blocks.push(bytes.subarray(at, at + blockBytesMax));
  return blocks;
}

export function framed(compressed: readonly Uint8Array[]): Buffer {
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
  for (let at = frameHeader.length; at < buffer.length;) {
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
 * so they find the same bytes behind other blocks.
 */
function joinedBlocks(buffer: Buffer, maxBytes: number): Buffer {
  let total = 0;
  let elementBytes = 0;
  walkBlocks(buffer, (start, end) => {
    const elements = elementsAt(buffer, start, end);
    total += declaredBytes(buffer, start, elements);
    elementBytes += end - elements;
  });
  // A decompressor allocates what a block declares.
  if (total > maxBytes) throw decompressedTooLarge('snappy', maxBytes);
  if (total > maxRatio * elementBytes) throw decompressionFailed('snappy', 'a corrupt block');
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

/**
 * Decompresses a batch's records section, framed or bare, with a library that decompresses one bare block.
 * @throws {RecordBatchError} as `CompressionCodec.decompress` does.
 */
export function decompressSnappy(
  bytes: Uint8Array,
  maxBytes: number,
  decompressBlock: (block: Buffer) => Uint8Array,
): Uint8Array {
  const joined = joinedBlocks(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength), maxBytes);
  try {
    return decompressBlock(joined);
  } catch (error) {
    throw decompressionFailed('snappy', 'a corrupt block', error);
  }
}
