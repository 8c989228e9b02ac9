import zlib from 'node:zlib';
import type { CompressionCodec } from '@sendonce/foundation';
import { ConfigError } from '@sendonce/foundation';
import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { javaBatches } from '../../../vectors/java-batches.ts';
import { batchHeaderBytes } from '../header.ts';
import { RecordBatchError } from '../record-batch-error.ts';
import { loadAvailableCodecs, loadCodec } from './load-codec.ts';
import { decompressedBlockBytes } from './lz4-frame.ts';
import { importNative } from './peer-package.ts';
import { decompressSnappy } from './snappy-framing.ts';
import { zstdCodec } from './zlib-codecs.ts';

const codecs = await loadAvailableCodecs();
const byName = new Map(codecs.map((codec) => [codec.name, codec]));
const portable = await Promise.all((['snappy', 'lz4'] as const).map((name) => loadCodec(name, async () => null)));
const limit = 1 << 20;
/** Compresses well, and is larger than a block of any of the formats. */
const text = Buffer.from('payment accepted; '.repeat(10_000));
/** Does not compress. */
const noise = Buffer.alloc(100_000);
for (let at = 0, state = 1; at < noise.length; at++) {
  state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
  noise[at] = state >>> 16;
}

function errorOf(decompress: () => unknown): RecordBatchError {
  try {
    decompress();
  } catch (error) {
    expect(error).toBeInstanceOf(RecordBatchError);
    return error as RecordBatchError;
  }
  throw new Error('No error');
}

test('zstd compresses a batch of the default size at once, and leaves a larger one to the thread pool', async () => {
  const codec = zstdCodec();
  const large = Buffer.alloc(256 * 1024, text);
  expect(codec.compress(large.subarray(batchHeaderBytes))).toBeInstanceOf(Uint8Array);
  const pending = codec.compress(large);
  expect(pending).toBeInstanceOf(Promise);
  expect(large.equals(codec.decompress(await pending, limit))).toBe(true);
});

test('all four codecs can be loaded where their packages are installed', () => {
  expect(codecs.map(({ name, id }) => [name, id])).toEqual([
    ['gzip', 1],
    ['snappy', 2],
    ['lz4', 3],
    ['zstd', 4],
  ]);
});

describe.each([
  ...codecs.map((codec) => [codec.name, codec] as const),
  ...portable.map((codec) => [`${codec.name} in JavaScript`, codec] as const),
])('%s', (_, codec: CompressionCodec) => {
  test.each([
    ['nothing', Buffer.alloc(0)],
    ['one byte', Buffer.from([7])],
    ['text', text],
    ['noise', noise],
    ['zeros', Buffer.alloc(200_000)],
  ])('%s comes out as it went in, and is not changed', async (_, bytes) => {
    const before = Buffer.from(bytes);
    const compressed = await codec.compress(bytes);
    expect(bytes.equals(before)).toBe(true);
    expect(before.equals(codec.decompress(compressed, bytes.length))).toBe(true);
  });

  test('any bytes come out as they went in', async () => {
    await fc.assert(
      fc.asyncProperty(fc.uint8Array({ maxLength: 3000 }), async (bytes) => {
        expect(Buffer.from(codec.decompress(await codec.compress(bytes), limit)).equals(bytes)).toBe(true);
      }),
      { numRuns: 50 },
    );
  });

  test("decompresses what Java's client wrote", () => {
    for (const vector of javaBatches.filter(({ codecId }) => codecId === codec.id)) {
      const plain = javaBatches.find(
        ({ compression, baseSequence }) => compression === 'none' && baseSequence === vector.baseSequence,
      )!;
      const section = codec.decompress(vector.bytes.subarray(batchHeaderBytes), limit);
      expect(plain.bytes.subarray(batchHeaderBytes).equals(section)).toBe(true);
    }
  });

  test.each([
    ['text', text],
    ['noise', noise],
  ])('%s that is a byte larger than the limit is refused', async (_, bytes) => {
    const compressed = await codec.compress(bytes);
    expect(errorOf(() => codec.decompress(compressed, bytes.length - 1)).code).toBe('DECOMPRESSED_TOO_LARGE');
  });

  test('a small section that decompresses to a thousand times its size is refused', async () => {
    const compressed = await codec.compress(Buffer.alloc(64 << 20));
    const before = process.memoryUsage().rss;
    expect(errorOf(() => codec.decompress(compressed, limit)).code).toBe('DECOMPRESSED_TOO_LARGE');
    expect(process.memoryUsage().rss - before).toBeLessThan(32 << 20);
  });

  test('bytes that are cut off are refused at every length', async () => {
    const compressed = await codec.compress(text.subarray(0, 500));
    for (let length = 0; length < compressed.length; length++) {
      const decompress = () => codec.decompress(compressed.subarray(0, length), limit);
      // A snappy stream has no end mark: cut between blocks it is a shorter stream, which the record count then shows.
      if (codec.name === 'snappy' && length === 16) expect(decompress()).toHaveLength(0);
      else expect(errorOf(decompress).code).toBe('DECOMPRESSION_FAILED');
    }
  });

  test('plain records under a codec flag are refused', () => {
    const section = javaBatches[1]!.bytes.subarray(batchHeaderBytes);
    expect(['DECOMPRESSION_FAILED', 'DECOMPRESSED_TOO_LARGE']).toContain(
      errorOf(() => codec.decompress(section, limit)).code,
    );
  });
});

test.each([
  ['snappy', '82534e41505059000000000100000001', '0000000100', ''],
  ['lz4', '04224d18604082', '0100000000', '00000000'],
])('%s: a million blocks that hold nothing take no more memory than their bytes', (name, head, block, end) => {
  const blocks = Buffer.alloc(5_000_000, block, 'hex');
  const section = Buffer.concat([Buffer.from(head, 'hex'), blocks, Buffer.from(end, 'hex')]);
  const before = process.resourceUsage().maxRSS;
  expect(byName.get(name)!.decompress(section, limit)).toHaveLength(0);
  expect(process.resourceUsage().maxRSS - before).toBeLessThan(64 * 1024);
});

describe('snappy', () => {
  const snappy = byName.get('snappy')!;
  const magicAndVersions = Buffer.from('82534e41505059000000000100000001', 'hex');

  test("frames its blocks of 32 KiB as Java's client does", async () => {
    const framed = Buffer.from(await snappy.compress(text));
    expect(framed.subarray(0, 16).toString('hex')).toBe('82534e41505059000000000100000001');
    let blocks = 0;
    for (let at = 16; at < framed.length; at += 4 + framed.readInt32BE(at)) blocks++;
    expect(blocks).toBe(Math.ceil(text.length / 32_768));
  });

  const framedPieces = async (pieces: readonly Uint8Array[]) => {
    const frames = await Promise.all(pieces.map((piece) => snappy.compress(piece)));
    return Buffer.concat([magicAndVersions, ...frames.map((frame) => frame.subarray(magicAndVersions.length))]);
  };

  test('blocks of any size come out in one piece', async () => {
    const pieces = fc.array(fc.uint8Array({ maxLength: 200 }).map((bytes) => Buffer.concat([bytes, bytes])));
    await fc.assert(
      fc.asyncProperty(pieces, async (parts) => {
        const whole = Buffer.concat(parts);
        expect(whole.equals(snappy.decompress(await framedPieces(parts), whole.length))).toBe(true);
      }),
      { numRuns: 100 },
    );
  });

  test('reads one bare block, as some other clients write it', async () => {
    const framed = Buffer.from(await snappy.compress(text.subarray(0, 1000)));
    expect(text.subarray(0, 1000).equals(snappy.decompress(framed.subarray(20), limit))).toBe(true);
  });

  test('a block that declares an absurd size is refused before anything is allocated', () => {
    const bare = Buffer.from([0xff, 0xff, 0xff, 0xff, 0x0f, 0, 0]);
    expect(errorOf(() => snappy.decompress(bare, limit)).code).toBe('DECOMPRESSED_TOO_LARGE');
    const framed = Buffer.concat([Buffer.from('82534e4150505900000000010000000100000007', 'hex'), bare]);
    expect(errorOf(() => snappy.decompress(framed, limit)).code).toBe('DECOMPRESSED_TOO_LARGE');
  });

  test('a block that declares more than its bytes can hold never reaches the library', () => {
    const library = () => new Uint8Array();
    const block = Buffer.from([0xff, 0x7f, 0, 0]);
    expect(errorOf(() => decompressSnappy(block, limit, library)).code).toBe('DECOMPRESSION_FAILED');
  });

  test.each([
    ['a length that never ends', 'ffffffffffff'],
    ['a block past the end', '82534e41505059000000000100000001000000ff0000'],
    ['a negative block length', '82534e41505059000000000100000001ffffffff0000'],
    ['a block length that leads back to itself', '82534e41505059000000000100000001fffffffc0000'],
    ['half a block length', '82534e415050590000000001000000010000'],
  ])('%s is refused', (_, hex) => {
    expect(errorOf(() => snappy.decompress(Buffer.from(hex, 'hex'), limit)).code).toBe('DECOMPRESSION_FAILED');
  });
});

describe('lz4', () => {
  const lz4 = byName.get('lz4')!;
  /** A Java frame whose bytes are changed at some positions. */
  const javaFrame = javaBatches.find(({ compression }) => compression === 'lz4')!.bytes.subarray(batchHeaderBytes);
  const changed = (at: number, byte: number) =>
    Buffer.from(javaFrame.map((each, index) => (index === at ? byte : each)));

  test('starts with the magic, independent blocks and the checksum that Java checks', async () => {
    const frame = Buffer.from(await lz4.compress(text.subarray(0, 1000)));
    expect(frame.subarray(0, 7).toString('hex')).toBe(javaFrame.subarray(0, 7).toString('hex'));
  });

  test('a limit that only the exact size keeps is kept: blocks may hold less than they could', async () => {
    const frame = await lz4.compress(Buffer.alloc(300_000));
    expect(lz4.decompress(frame, 300_000)).toHaveLength(300_000);
    expect(errorOf(() => lz4.decompress(frame, 299_999)).code).toBe('DECOMPRESSED_TOO_LARGE');
  });

  test('a declared content size over the limit is refused', () => {
    const declaring = Buffer.concat([Buffer.from('04224d1868400000000001000000', 'hex'), Buffer.alloc(10)]);
    expect(errorOf(() => lz4.decompress(declaring, limit)).code).toBe('DECOMPRESSED_TOO_LARGE');
  });

  test.each([
    ['another magic', changed(0, 5)],
    ['another version', changed(4, 0xa0)],
    ['an unknown block size', changed(5, 0x30)],
    ['a wrong header checksum', changed(6, javaFrame[6]! ^ 1)],
    ['a block past the end', changed(7, 0xff)],
    ['bytes after the end', Buffer.concat([javaFrame, Buffer.from([0])])],
    ['two frames', Buffer.concat([javaFrame, javaFrame])],
  ])('a frame with %s is refused', (_, frame) => {
    expect(errorOf(() => lz4.decompress(frame, limit)).code).toBe('DECOMPRESSION_FAILED');
  });

  test.each([
    ['dependent blocks', 0x40],
    ['a dictionary', 0x61],
  ])('a frame with %s is refused, whatever its header checksum', (_, flags) => {
    for (let checksum = 0; checksum < 256; checksum++) {
      const frame = Buffer.from(javaFrame);
      frame[4] = flags;
      frame[6] = checksum;
      expect(errorOf(() => lz4.decompress(frame, limit)).code).toBe('DECOMPRESSION_FAILED');
    }
  });
});

describe('without the native packages', () => {
  /** Bytes of a small alphabet have matches at every position. */
  const repetitive = fc.uint8Array({ max: 2, maxLength: 400, size: 'max' });
  const lz4 = portable[1]!;

  test.each(portable)('$name and the native codec read each other, also across blocks', async (codec) => {
    const native = byName.get(codec.name)!;
    const starts = [0, 65_300].flatMap((length) => [text.subarray(0, length), noise.subarray(0, length)]);
    await fc.assert(
      fc.asyncProperty(fc.constantFrom(...starts), repetitive, async (start, rest) => {
        const bytes = Buffer.concat([start, rest]);
        expect(bytes.equals(native.decompress(await codec.compress(bytes), limit))).toBe(true);
        expect(bytes.equals(codec.decompress(await native.compress(bytes), limit))).toBe(true);
      }),
      { numRuns: 100 },
    );
  });

  test.each(portable)("$name compresses Java's records about as well as Java's client", async (codec) => {
    const java = javaBatches.find(({ codecId, recordCount }) => codecId === codec.id && recordCount === 200)!;
    const section = java.bytes.subarray(batchHeaderBytes);
    const compressed = await codec.compress(codec.decompress(section, limit));
    expect(section.subarray(0, 7).equals(compressed.subarray(0, 7))).toBe(true);
    expect(compressed.length).toBeLessThan(section.length * 1.2);
  });

  test('lz4 starts no match within the last 12 bytes of a block, which the reference decoder would refuse', async () => {
    for (let after = 5; after <= 9; after++) {
      const bytes = Buffer.from(`abcd${'-'.repeat(100)}xabcd${'123456789'.slice(0, after)}`);
      const frame = Buffer.from(await lz4.compress(bytes));
      let lastLiterals = 0;
      decompressedBlockBytes(frame, 11, frame.length - 4, (_, literals) => {
        lastLiterals = literals;
      });
      expect(lastLiterals).toBe(after >= 8 ? after : 'xabcd'.length + after);
    }
  });

  test.each([
    ['a match before its start', '1061020000'],
    ['a match at offset 0', '1061000000'],
    ['literals past its end', '5061626364'],
    ['half an offset', '3061626301'],
  ])('lz4 refuses a block with %s', (_, block) => {
    const frame = Buffer.from(`04224d1860408205000000${block}00000000`, 'hex');
    expect(errorOf(() => lz4.decompress(frame, limit)).code).toBe('DECOMPRESSION_FAILED');
  });

  test('a package that is not installed is no error', async () => {
    expect(await importNative('snappy', 'no-such-package')).toBeNull();
    expect(await importNative('snappy', 'snappy')).toHaveProperty('compressSync');
  });

  test('an unsupported version of a package counts as not installed', async () => {
    expect(await importNative('snappy', 'snappy', undefined, (found) => 'missing' in found)).toBeNull();
  });
});

describe('zstd', () => {
  /** Compresses as a stream does, which declares its window but not its content's size. */
  function streamed(content: Buffer, windowLog: number): Buffer {
    const { ZSTD_c_windowLog, ZSTD_c_contentSizeFlag, ZSTD_c_checksumFlag, ZSTD_c_enableLongDistanceMatching } =
      zlib.constants;
    const params = {
      [ZSTD_c_windowLog]: 27,
      [ZSTD_c_contentSizeFlag]: 0,
      [ZSTD_c_checksumFlag]: 1,
      [ZSTD_c_enableLongDistanceMatching]: 1,
    };
    const frame = zlib.zstdCompressSync(content, { params });
    frame[5] = (windowLog - 10) << 3;
    return frame;
  }

  test.each([24, 27, 31])(
    'reads a small frame that declares a window of 2^%i bytes, with a window of 8 MiB',
    (windowLog) => {
      const zstdDecompressSync = vi.spyOn(zlib, 'zstdDecompressSync');
      onTestFinished(() => zstdDecompressSync.mockRestore());
      const frame = streamed(text, windowLog);
      expect(text.equals(zstdCodec().decompress(frame, limit))).toBe(true);
      expect(zstdDecompressSync.mock.calls.map(([, options]) => options)).toEqual([
        { maxOutputLength: limit, params: { [zlib.constants.ZSTD_d_windowLogMax]: 23 } },
      ]);
      expect(frame).toEqual(streamed(text, windowLog));
    },
  );

  test('reads a frame with a large window whose end repeats its start, up to exactly the limit', () => {
    const maxBytes = 2 ** 23;
    const zstd = byName.get('zstd')!;
    const contentOf = (bytes: number): Buffer => Buffer.concat([noise, Buffer.alloc(bytes - 2 * noise.length), noise]);
    const frame = streamed(contentOf(maxBytes), 27);
    expect(frame.length).toBeLessThan(1.5 * noise.length);
    expect(contentOf(maxBytes).equals(zstd.decompress(frame, maxBytes))).toBe(true);
    for (const bytes of [maxBytes + 1, maxBytes + 2 * noise.length, 2 * maxBytes])
      expect(errorOf(() => zstd.decompress(streamed(contentOf(bytes), 27), maxBytes)).code).toBe(
        'DECOMPRESSED_TOO_LARGE',
      );
  });

  test('a frame that declares more content than its limit allows is refused', () => {
    // The frame is a single segment of 2^27 bytes, which is then also its window.
    const frame = Buffer.from('28b52ffda000000008010000', 'hex');
    expect(errorOf(() => byName.get('zstd')!.decompress(frame, limit)).code).toBe('DECOMPRESSED_TOO_LARGE');
  });

  test('reads a single segment, whose header has its size in place of a window', () => {
    const content = text.subarray(0, 255);
    expect(content.equals(byName.get('zstd')!.decompress(zlib.zstdCompressSync(content), limit))).toBe(true);
  });

  test('reads a window of 8 MiB under a small limit, since high levels write it for any content', () => {
    const { ZSTD_c_windowLog, ZSTD_c_contentSizeFlag } = zlib.constants;
    const frame = zlib.zstdCompressSync(text, { params: { [ZSTD_c_windowLog]: 23, [ZSTD_c_contentSizeFlag]: 0 } });
    expect(text.equals(byName.get('zstd')!.decompress(frame, text.length))).toBe(true);
  });
});

test('a package that the caller fails to import is a ConfigError that says how to install it', async () => {
  const missing = loadCodec('snappy', () => import(`no-such-package-${'snappy'}`));
  await expect(missing).rejects.toThrow(ConfigError);
  await expect(missing).rejects.toMatchObject({
    fields: ['compression'],
    message: expect.stringContaining('npm install snappy'),
  });
});

test('a codec is loaded by its name', async () => {
  expect(await loadCodec('gzip')).toMatchObject({ name: 'gzip', id: 1 });
});

describe('the size at the end of a gzip stream is only a hint', () => {
  const { decompress } = byName.get('gzip')!;

  test.each([
    ['a short second member', [text, noise.subarray(0, 900)], 0],
    ['an empty second member', [text, Buffer.alloc(0)], 0],
    ['one byte of padding', [text], 1],
    ['eight bytes of padding', [text], 8],
  ])('a stream with %s is read whole', (_, members, paddingBytes) => {
    const stream = Buffer.concat([...members.map((member) => zlib.gzipSync(member)), Buffer.alloc(paddingBytes)]);
    expect(Buffer.concat(members).equals(decompress(stream, limit))).toBe(true);
  });

  test('a stream that wrongly declares 4 GiB is corrupt, not too large', () => {
    const stream = Buffer.concat([zlib.gzipSync(text).subarray(0, -4), Buffer.alloc(4, 0xff)]);
    expect(errorOf(() => decompress(stream, limit)).code).toBe('DECOMPRESSION_FAILED');
  });
});
