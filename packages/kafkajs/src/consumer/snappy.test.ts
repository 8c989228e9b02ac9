import { loadCodec } from '@sendonce/kafka-protocol/record-batch';
import fc from 'fast-check';
import { compressSync } from 'snappy';
import { expect, test } from 'vitest';
import { decompressSnappy } from './snappy.ts';

const framed = await loadCodec('snappy');
/** Pieces that repeat at all distances, so that every kind of element occurs. */
const texts = fc
  .array(fc.tuple(fc.uint8Array({ maxLength: 400, size: 'max' }), fc.integer({ min: 1, max: 300 })), { maxLength: 6 })
  .map((pieces) => Buffer.concat([...pieces, ...pieces].flatMap(([piece, times]) => Array(times).fill(piece))));

test('decompresses a bare block, as librdkafka writes it, and the frames of Java', async () => {
  await fc.assert(
    fc.asyncProperty(texts, async (text) => {
      expect(decompressSnappy(compressSync(text)).equals(text)).toBe(true);
      expect(decompressSnappy(Buffer.from(await framed.compress(text))).equals(text)).toBe(true);
    }),
  );
});

test.each([
  ['a size that its bytes cannot hold', [0xff, 0xff, 0xff, 0xff, 0x07, 0x00, 0x61]],
  ['fewer bytes than its size', [2, 0x00, 0x61]],
  ['more bytes than its size', [1, 0x04, 0x61, 0x62]],
  ['a literal past its end', [3, 0x08, 0x61]],
  ['a copy from before its start', [5, 0x00, 0x61, 0x01, 2]],
  ['a copy at distance 0', [5, 0x00, 0x61, 0x01, 0]],
])('rejects a block with %s', (_, bytes) => {
  expect(() => decompressSnappy(Buffer.from(bytes))).toThrow('corrupt');
});
