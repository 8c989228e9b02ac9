/** The largest socket read; larger requests must be reassembled. */
const chunkBytesMax = 64 * 1024;
/** Slightly above clients' usual maximum request size. */
const readyBytesMax = 1_100_000;
const pageBytes = 4_096;

/**
 * Preallocates memory for the next large request while the client processes the last response. The log keeps each
 * request's memory, and faulting in new pages took a quarter of the broker's time, on the request path.
 */
export class ReadyBuffer {
  #buffer: Buffer | null = null;
  #lastCapacity = 0;

  /** Records a completed request's size. After two of similar size, a third is likely. */
  expect(bytes: number): void {
    if (bytes <= chunkBytesMax || bytes > readyBytesMax) return;
    const isSteady = fits(bytes, this.#lastCapacity);
    this.#lastCapacity = bytes + pageBytes;
    if (!isSteady || fits(bytes, this.#buffer?.length ?? 0)) return;
    const buffer = Buffer.allocUnsafeSlow(this.#lastCapacity);
    for (let at = 0; at < buffer.length; at += pageBytes) buffer[at] = 0;
    this.#buffer = buffer;
  }

  /** Returns an uninitialized buffer that the caller owns. */
  take(bytes: number): Buffer {
    const buffer = this.#buffer;
    if (buffer === null || !fits(bytes, buffer.length)) return Buffer.allocUnsafe(bytes);
    this.#buffer = null;
    return buffer.subarray(0, bytes);
  }
}

/** Unused capacity is retained with the rest, so allow at most an eighth. */
function fits(bytes: number, capacity: number): boolean {
  return bytes <= capacity && capacity <= bytes * 1.125;
}
