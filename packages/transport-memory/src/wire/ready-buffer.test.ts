import { describe, expect, it } from 'vitest';
import { ReadyBuffer } from './ready-buffer.ts';

function after(...responded: number[]): ReadyBuffer {
  const ready = new ReadyBuffer();
  for (const bytes of responded) ready.expect(bytes);
  return ready;
}

/** What is made on demand has no byte to spare. */
const wasReady = ({ buffer, length }: Buffer): boolean => buffer.byteLength > length;

describe('memory for the next large request', () => {
  it('is ready after two of nearly one size, and goes to one request alone', () => {
    const ready = after(200_000, 200_100);
    const taken = [ready.take(200_200), ready.take(200_200)];
    expect(taken.map(({ length }) => length)).toEqual([200_200, 200_200]);
    expect(taken.map(wasReady)).toEqual([true, false]);
  });

  it.each([100_000, 300_000])('does not go to a request of %i bytes, which it does not fit', (bytes) => {
    expect(after(200_000, 200_000).take(bytes).buffer.byteLength).toBe(bytes);
  });

  it.each([
    ['sizes change', 400_000, 200_000],
    ['requests are huge', 5_000_000, 5_000_000],
  ])('is not made where %s', (_, earlier, later) => {
    expect(wasReady(after(earlier, later).take(later))).toBe(false);
  });
});
