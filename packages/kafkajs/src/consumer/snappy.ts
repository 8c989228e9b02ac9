/** Snappy decompression, without a dependency that an application or its bundler would have to provide. */

/** Java's producer frames its blocks: this magic, two versions, then each block after its length. librdkafka writes one bare block. */
const frameMagic = Buffer.from('\x82SNAPPY\0', 'latin1');
const frameHeaderBytes = 16;
/** The densest element copies 64 bytes and takes 3. */
const maxRatio = 22;

const corrupt = (): Error => new Error('Its snappy data is corrupt.');

/** @throws if `bytes` are not valid. */
export function decompressSnappy(bytes: Buffer): Buffer {
  if (!frameMagic.equals(bytes.subarray(0, frameMagic.length))) return decompressBlock(bytes);
  const blocks: Buffer[] = [];
  for (let at = frameHeaderBytes; at < bytes.length; ) {
    const end = at + 4 + bytes.readUInt32BE(at);
    blocks.push(decompressBlock(bytes.subarray(at + 4, end)));
    at = end;
  }
  return Buffer.concat(blocks);
}

function decompressBlock(input: Buffer): Buffer {
  let at = 0;
  const littleEndian = (count: number): number => {
    at += count;
    return input.readUIntLE(at - count, count);
  };
  let size = 0;
  for (let weight = 1, byte = 0x80; byte >= 0x80; weight *= 0x80) {
    byte = littleEndian(1);
    size += (byte & 0x7f) * weight;
  }
  if (!(size <= maxRatio * input.length)) throw corrupt();

  const output = Buffer.allocUnsafe(size);
  let written = 0;
  while (at < input.length) {
    const tag = input[at++]!;
    const kind = tag & 3;
    const code = tag >>> 2;
    if (kind === 0) {
      const length = 1 + (code < 60 ? code : littleEndian(code - 59));
      if (input.copy(output, written, at, at + length) !== length) throw corrupt();
      at += length;
      written += length;
    } else {
      const end = written + (kind === 1 ? 4 + (code & 7) : 1 + code);
      const distance = kind === 1 ? (tag >>> 5) * 256 + littleEndian(1) : littleEndian(kind === 2 ? 2 : 4);
      if (distance === 0 || distance > written || end > size) throw corrupt();
      // Byte by byte, since a copy may repeat its own output.
      for (; written < end; written++) output[written] = output[written - distance]!;
    }
  }
  if (written !== size) throw corrupt();
  return output;
}
