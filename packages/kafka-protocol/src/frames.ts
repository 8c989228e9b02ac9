import { MalformedMessageError } from './reader.ts';

const sizeBytes = 4;

/**
 * Cuts a stream of bytes into frames. A frame that came in one piece is a view of it. Memory is taken for what has arrived, never for
 * what a size claims.
 */
export class FrameSplitter {
  readonly #frameBytesMax: number;
  readonly #allocate: (bytes: number) => Buffer;
  #chunks: Buffer[] = [];
  #bytes = 0;
  /** Of the frame that comes next; null while its size has not arrived. */
  #frameBytes: number | null = null;

  /** `allocate` gives the memory for a frame that came in pieces: exactly so many bytes, of any content. */
  constructor(frameBytesMax: number, allocate = (bytes: number): Buffer => Buffer.allocUnsafe(bytes)) {
    this.#allocate = allocate;
    this.#frameBytesMax = frameBytesMax;
  }

  /** Of frames that nobody took yet, whole or not. */
  get bufferedBytes(): number {
    return this.#bytes;
  }

  /** Whether some of what has arrived was not taken, be it the size of a frame alone. */
  get isWithinFrame(): boolean {
    return this.#bytes > 0 || this.#frameBytes !== null;
  }

  push(chunk: Buffer): void {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
  }

  /**
   * The next whole frame without its size; null while it has not arrived.
   * @throws {MalformedMessageError} when the size is negative or above the limit: nothing behind it can be read.
   */
  next(): Buffer | null {
    if (this.#frameBytes === null) {
      if (this.#bytes < sizeBytes) return null;
      const size = this.#take(sizeBytes).readInt32BE();
      if (size < 0 || size > this.#frameBytesMax)
        throw new MalformedMessageError(`a frame claims ${size} bytes, the limit is ${this.#frameBytesMax}`);
      this.#frameBytes = size;
    }
    if (this.#bytes < this.#frameBytes) return null;
    const frame = this.#take(this.#frameBytes);
    this.#frameBytes = null;
    return frame;
  }

  /** A view where the bytes came in one piece; else memory of their own, and what is behind them stays where it is. */
  #take(bytes: number): Buffer {
    this.#bytes -= bytes;
    const first = this.#chunks[0];
    if (first !== undefined && first.length > bytes) {
      this.#chunks[0] = first.subarray(bytes);
      return first.subarray(0, bytes);
    }
    const pieces: Buffer[] = [];
    for (let left = bytes; left > 0; ) {
      const chunk = this.#chunks.shift()!;
      pieces.push(chunk.subarray(0, left));
      if (chunk.length > left) this.#chunks.unshift(chunk.subarray(left));
      left -= chunk.length;
    }
    if (pieces.length === 1) return pieces[0]!;
    const whole = this.#allocate(bytes);
    let at = 0;
    for (const piece of pieces) at += piece.copy(whole, at);
    return whole;
  }
}
