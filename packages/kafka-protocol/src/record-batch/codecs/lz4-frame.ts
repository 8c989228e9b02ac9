import { decompressedTooLarge, decompressionFailed } from './decompression-error.ts';

/** LZ4 frame format 1.6, as far as Kafka uses it: independent blocks, no dictionary. */
const frameMagic = 0x184d2204;
const versionMask = 0b1100_0000;
const version1 = 0b0100_0000;
const blockIndependenceBit = 0b10_0000;
const blockChecksumBit = 0b1_0000;
const contentSizeBit = 0b1000;
const contentChecksumBit = 0b100;
const checksumBytes = 4;
const contentSizeBytes = 8;
export const notCompressedBit = 0x8000_0000;
/** A byte of a block adds at most so many to what it decompresses to. */
const expansionMax = 255;
/** Matches count from here. */
const matchBytesMin = 4;

function malformed(what: string): Error {
  return decompressionFailed('lz4', what);
}

/**
 * Returns the position after a length's extra bytes. LZ4 stores a length in four bits. A length of 15 or more continues in extra bytes,
 * and the first byte below 255 is its last.
 */
function afterLength(frame: Buffer, from: number, end: number): number {
  for (let at = from; at < end; at++) {
    if (frame[at]! < 255) return at + 1;
  }
  throw malformed('a block ends within a length');
}

/** Returns the sum of a length's extra bytes. */
const addedLength = (frame: Buffer, from: number, to: number) => (to - from - 1) * 255 + frame[to - 1]!;

/**
 * What a compressed block decompresses to, exactly, by reading its lengths and offsets only. Makes no object: blocks may be many, and tiny.
 * `onLast` receives the position of the last sequence, and the number of its literals.
 * @throws {RecordBatchError} if a sequence reaches outside the block.
 */
export function decompressedBlockBytes(
  frame: Buffer,
  start: number,
  end: number,
  onLast?: (at: number, literals: number) => void,
): number {
  let at = start;
  let bytes = 0;
  while (at < end) {
    const tokenAt = at++;
    const token = frame[tokenAt]!;
    let literals = token >>> 4;
    if (literals === 15) {
      const from = at;
      at = afterLength(frame, from, end);
      literals += addedLength(frame, from, at);
    }
    at += literals;
    bytes += literals;
    // The last sequence has no match.
    if (at === end) {
      onLast?.(tokenAt, literals);
      break;
    }
    if (at + 2 > end) throw malformed('a block ends within a sequence');
    const offset = frame.readUInt16LE(at);
    if (offset === 0 || offset > bytes) throw malformed('a match begins outside its block');
    at += 2;
    bytes += (token & 15) + matchBytesMin;
    if ((token & 15) === 15) {
      const from = at;
      at = afterLength(frame, from, end);
      bytes += addedLength(frame, from, at);
    }
  }
  return bytes;
}

interface Frame {
  readonly blockBytesMax: number;
  readonly hasBlockChecksums: boolean;
  readonly hasContentChecksum: boolean;
  readonly declaredBytes: number | null;
  readonly blocksAt: number;
}

export function readFrameHeader(frame: Buffer): Frame {
  if (frame.length < 7 || frame.readUInt32LE(0) !== frameMagic) throw malformed('missing frame magic number');
  const flags = frame[4]!;
  if ((flags & versionMask) !== version1 || (flags & 0b11) !== 0) throw malformed(`unsupported frame flags ${flags}`);
  if ((flags & blockIndependenceBit) === 0) throw malformed('linked blocks, which Kafka does not use');
  const sizeCode = frame[5]! >>> 4;
  if (sizeCode < 4 || sizeCode > 7 || (frame[5]! & 15) !== 0) throw malformed(`unsupported block size ${frame[5]}`);
  const hasContentSize = (flags & contentSizeBit) !== 0;
  const blocksAt = 7 + (hasContentSize ? contentSizeBytes : 0);
  if (frame.length < blocksAt) throw malformed('the frame header is truncated');
  return {
    blockBytesMax: 1 << (2 * sizeCode + 8),
    hasBlockChecksums: (flags & blockChecksumBit) !== 0,
    hasContentChecksum: (flags & contentChecksumBit) !== 0,
    declaredBytes: hasContentSize ? frame.readUInt32LE(6) + frame.readUInt32LE(10) * 2 ** 32 : null,
    blocksAt,
  };
}

/** Calls `onBlock` with each block's position, and returns where the frame ends. */
export function walkBlocks(
  frame: Buffer,
  { blocksAt, hasBlockChecksums, hasContentChecksum }: Frame,
  onBlock: (start: number, end: number, isStored: boolean) => void,
): number {
  for (let at = blocksAt; ;) {
    if (frame.length - at < checksumBytes) throw malformed('the frame ends before its end mark');
    const size = frame.readUInt32LE(at);
    at += 4;
    if (size === 0) return at + (hasContentChecksum ? checksumBytes : 0);
    const isStored = size >= notCompressedBit;
    // Past the end, for a block that is truncated: then there is no end mark.
    const end = at + (isStored ? size - notCompressedBit : size);
    onBlock(at, end, isStored);
    at = end + (hasBlockChecksums ? checksumBytes : 0);
  }
}

/**
 * Walks the one frame that `frame` must be, before a decoder that knows no limit gets it.
 * @throws {RecordBatchError} when it is malformed, or decompresses to more than `maxBytes`.
 */
export function checkLz4Frame(frame: Buffer, maxBytes: number): void {
  const header = readFrameHeader(frame);
  if (header.declaredBytes !== null && header.declaredBytes > maxBytes) throw decompressedTooLarge('lz4', maxBytes);
  let bytesMax = 0;
  const frameEnd = walkBlocks(frame, header, (start, end, isStored) => {
    bytesMax += isStored ? end - start : Math.min(header.blockBytesMax, (end - start) * expansionMax);
  });
  if (frameEnd !== frame.length) throw malformed(`${frame.length - frameEnd} bytes follow the frame`);
  if (bytesMax <= maxBytes) return;
  // The cheap bound does not settle it.
  decompressedFrameBytes(frame, header, maxBytes);
}

/** @throws {RecordBatchError} when a block is malformed, or the frame decompresses to more than `maxBytes`. */
export function decompressedFrameBytes(frame: Buffer, header: Frame, maxBytes: number): number {
  let bytes = 0;
  walkBlocks(frame, header, (start, end, isStored) => {
    bytes += isStored ? end - start : decompressedBlockBytes(frame, start, end);
    if (bytes > maxBytes) throw decompressedTooLarge('lz4', maxBytes);
  });
  return bytes;
}
