import { describe, expect, test } from 'vitest';
import { int32 } from '../testkit/scripted-broker.testkit.ts';
import { FrameLengthError, FrameReader, maxFrameBytes } from './frame-reader.ts';

const frame = (text: string) => Buffer.concat([int32(text.length), Buffer.from(text)]);

function framesOf(...chunks: Buffer[]): string[] {
  const frames: string[] = [];
  const reader = new FrameReader((each) => frames.push(each.toString('latin1')));
  for (const chunk of chunks) {
    const transient = Buffer.from(chunk);
    reader.push(transient);
    transient.fill(0); // the read buffer is used again
  }
  return frames;
}

describe('FrameReader, which splits a socket’s bytes into length-prefixed frames,', () => {
  const texts = ['first', 'x'.repeat(100_000), 'four', 'last one'];
  const stream = Buffer.concat(texts.map(frame));

  test.each([1, 2, 3, 4, 5, 7, 4096, 65_536, stream.length])(
    'reassembles the same frames when the stream arrives in chunks of %d bytes',
    (size) => {
      const chunks = [];
      for (let at = 0; at < stream.length; at += size) chunks.push(stream.subarray(at, at + size));
      expect(framesOf(...chunks)).toEqual(texts);
    },
  );

  test.each([-1, 0, 3, maxFrameBytes + 1, 2 ** 31 - 1])(
    'refuses a frame that announces the invalid length %d',
    (length) => {
      expect(() => framesOf(int32(length))).toThrow(FrameLengthError);
      expect(() => framesOf(int32(length).subarray(0, 2), int32(length).subarray(2))).toThrow(FrameLengthError);
    },
  );

  test('gives a large frame its own buffer of exactly the frame’s length, which later frames do not overwrite', () => {
    const kept: Buffer[] = [];
    const reader = new FrameReader((each, ownsBytes) => {
      expect(ownsBytes).toBe(each.length > 65_536);
      if (ownsBytes) kept.push(each);
    });
    const [one, other] = ['x'.repeat(3_000_000), 'y'.repeat(3_000_000)];
    const bytes = Buffer.concat([one, 'short', other, 'short', other].map(frame));
    for (let at = 0; at < bytes.length; at += 65_536) reader.push(bytes.subarray(at, at + 65_536));
    expect(kept.map((each) => each.equals(Buffer.from(one)))).toEqual([true, false, false]);
    expect(kept[0]!.buffer.byteLength).toBe(one.length);
  });

  test('allocates memory for the bytes that have arrived, not for the length that the frame announces', () => {
    const before = process.memoryUsage().arrayBuffers;
    const readers = Array.from({ length: 50 }, () => new FrameReader(() => {}));
    for (const reader of readers) reader.push(Buffer.concat([int32(maxFrameBytes), Buffer.from('a little')]));
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(16 * 1024 * 1024);
  });

  test.each([
    [0x15030300, 'set `ssl`'],
    [0x48545450, 'web server'],
  ])(
    'throws an error with a hint when the first bytes come from a TLS or HTTP server (bytes as int32: %d, hint: "%s")',
    (length, hint) => {
      expect(() => framesOf(int32(length))).toThrow(hint);
    },
  );
});
