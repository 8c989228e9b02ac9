/** A socket gives at most so many bytes at a time: a larger request has to be put together. */
const chunkBytesMax = 64 * 1024;
/** Clients' usual limit of a request, and some. */
const readyBytesMax = 1_100_000;
const pageBytes = 4_096;

/**
 * Memory for the next large request, made ready while the client works on the answer to the last one.
 * The log keeps a request's memory, so each needs new pages. To get them from the system was a quarter of the
 * broker's work, and the client waited for it.
 */
export class ReadyBuffer {
  #buffer: Buffer | null = null;
  #lastCapacity = 0;

  /** A request of this size was answered. After two of nearly one size a third is likely. */
  expect(bytes: number): void {
    if (bytes <= chunkBytesMax || bytes > readyBytesMax) return;
    const isSteady = fits(bytes, this.#lastCapacity);
    this.#lastCapacity = bytes + pageBytes;
    if (!isSteady || fits(bytes, this.#buffer?.length ?? 0)) return;
    const buffer = Buffer.allocUnsafeSlow(this.#lastCapacity);
    for (let at = 0; at < buffer.length; at += pageBytes) buffer[at] = 0;
    this.#buffer = buffer;
  }

  /** Bytes of any content, that are the caller's for good. */
  take(bytes: number): Buffer {
    const buffer = this.#buffer;
    if (buffer === null || !fits(bytes, buffer.length)) return Buffer.allocUnsafe(bytes);
    this.#buffer = null;
    return buffer.subarray(0, bytes);
  }
}

/** What is left over stays in memory for as long as the rest: an eighth at most. */
function fits(bytes: number, capacity: number): boolean {
  return bytes <= capacity && capacity <= bytes * 1.125;
}
