import { loadCodec } from '@sendonce/kafka-protocol/record-batch';
import * as fc from 'fast-check';
import { compressSync } from 'snappy';
import { expect, test } from 'vitest';
import { decompress } from './codecs.ts';

const decompressSnappy = (bytes: ArrayLike<number>): Promise<Uint8Array> => decompress(2, Buffer.from(bytes));
const framed = await loadCodec('snappy');
/** Pieces that repeat at all distances, so that every kind of element occurs. */
const texts = fc
  .array(fc.tuple(fc.uint8Array({ maxLength: 400, size: 'max' }), fc.integer({ min: 1, max: 300 })), { maxLength: 6 })
  .map((pieces) => Buffer.concat([...pieces, ...pieces].flatMap(([piece, times]) => Array(times).fill(piece))));

test('decompresses a bare snappy block, as librdkafka writes it, and the frames of Java', async () => {
  await fc.assert(
    fc.asyncProperty(texts, async (text) => {
      expect(text.equals(await decompressSnappy(compressSync(text)))).toBe(true);
      expect(text.equals(await decompressSnappy(await framed.compress(text)))).toBe(true);
    }),
  );
});

test.each([
  ['a size that its bytes cannot hold', [0xff, 0xff, 0xff, 0xff, 0x03, 0x00, 0x61]],
  ['fewer bytes than its size', [2, 0x00, 0x61]],
  ['more bytes than its size', [1, 0x04, 0x61, 0x62]],
  ['a literal past its end', [3, 0x08, 0x61]],
  ['a copy from before its start', [5, 0x00, 0x61, 0x01, 2]],
  ['a copy at distance 0', [5, 0x00, 0x61, 0x01, 0]],
  // A library that reads these as signed numbers loops for ever, or copies bytes that it has not written.
  ['a literal of almost 4 GiB', [1, 0xfc, 0xfa, 0xff, 0xff, 0xff]],
  ['a copy from almost 4 GiB back', [2, 0x00, 0x61, 0x03, 0xff, 0xff, 0xff, 0xff]],
])('rejects a snappy block with %s', async (_, bytes) => {
  await expect(decompressSnappy(bytes)).rejects.toMatchObject({
    code: 'DECOMPRESSION_FAILED',
    message: expect.stringContaining('corrupt'),
  });
});

test('rejects a snappy block that declares more than the limit', async () => {
  await expect(decompressSnappy([0xff, 0xff, 0xff, 0xff, 0x07, 0x00, 0x61])).rejects.toMatchObject({
    code: 'DECOMPRESSED_TOO_LARGE',
  });
});
