import { MalformedMessageError } from './reader.ts';

const sizeBytes = 4;
/** A large frame is copied only a few times, and a peer that announces much but sends little gets little memory. */
const growth = 8;
const empty = Buffer.alloc(0);

/**
 * Splits a byte stream into Kafka's size-prefixed frames. A frame that lies within one chunk is returned as a view of that chunk; any other
 * is copied into a buffer of its own. That buffer grows with the bytes received (to at most eight times as many), not with the announced size.
 *
 * Once {@link next} has returned `null`, no pushed chunk is referenced any more, so the caller may reuse its read buffer.
 */
export class FrameSplitter {
  readonly #checkSize: (bytes: number) => void;
  readonly #allocate: (bytes: number) => Buffer;
  readonly #chunks: Buffer[] = [];
  /** Read position in the first chunk. */
  #at = 0;
  #bufferedBytes = 0;
  /** The size of the next frame, complete once `#sizeBytesRead` is 4. */
  #size = 0;
  #sizeBytesRead = 0;
  #partial: Buffer = empty;
  #partialBytes = 0;
  /** The largest frame reassembled so far: the next buffer grows from there. */
  #largestBytes = 0;

  /**
   * @param frameBytesMax The largest frame to accept, or a function that gets each announced size and throws to reject it.
   * @param allocate Returns a buffer of exactly that many bytes, with any content, to reassemble a frame in.
   */
  constructor(
    frameBytesMax: number | ((bytes: number) => void),
    allocate = (bytes: number): Buffer => Buffer.allocUnsafe(bytes),
  ) {
    this.#allocate = allocate;
    this.#checkSize = (bytes) => {
      if (typeof frameBytesMax === 'function') frameBytesMax(bytes);
      else if (bytes < 0 || bytes > frameBytesMax)
        throw new MalformedMessageError(`a frame declares ${bytes} bytes, the limit is ${frameBytesMax}`);
      if (bytes < 0) throw new MalformedMessageError(`a frame declares ${bytes} bytes`);
    };
  }

  /** Bytes received for frames, complete or not, that {@link next} has not returned yet. */
  get bufferedBytes(): number {
    return this.#bufferedBytes;
  }

  /** Whether anything received has not been returned yet, even if only a size prefix. */
  get isWithinFrame(): boolean {
    return this.#bufferedBytes > 0 || this.#sizeBytesRead > 0;
  }

  /**
   * Where the next bytes of an incomplete frame belong; empty if there is no such buffer yet. A caller may receive them there and
   * push that view, which saves copying them.
   */
  get space(): Buffer {
    return this.#chunks.length === 0 ? this.#partial.subarray(this.#partialBytes) : empty;
  }

  push(chunk: Buffer): void {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.length;
  }

  /**
   * Returns the next complete frame without its size prefix, or `null` if more bytes are needed.
   * @throws {MalformedMessageError} if the size is negative or above the limit. The rest of the stream cannot be read.
   */
  next(): Buffer | null {
    if (!this.#readSize()) return null;
    const size = this.#size;
    const chunk = this.#chunks[0];
    const isInChunk = this.#partialBytes === 0 && chunk !== undefined && this.#at + size <= chunk.length;
    const frame = isInChunk ? this.#take(size) : this.#reassemble(size);
    if (frame === null) return null;
    this.#bufferedBytes -= size;
    this.#sizeBytesRead = 0;
    return frame;
  }

  #readSize(): boolean {
    while (this.#sizeBytesRead < sizeBytes) {
      const chunk = this.#chunks[0];
      if (chunk === undefined) return false;
      this.#size = (this.#size << 8) | chunk[this.#at]!;
      this.#skip(1);
      if (++this.#sizeBytesRead === sizeBytes) this.#bufferedBytes -= sizeBytes;
    }
    if (this.#partialBytes === 0) this.#checkSize(this.#size);
    return true;
  }

  #reassemble(size: number): Buffer | null {
    while (this.#partialBytes < size) {
      const chunk = this.#chunks[0];
      if (chunk === undefined) return null;
      const piece = this.#take(Math.min(size - this.#partialBytes, chunk.length - this.#at));
      const neededBytes = this.#partialBytes + piece.length;
      if (neededBytes > this.#partial.length) {
        const grown = this.#allocate(Math.min(size, growth * Math.max(neededBytes, this.#largestBytes)));
        this.#partial.copy(grown, 0, 0, this.#partialBytes);
        this.#partial = grown;
      }
      const isInPlace =
        piece.buffer === this.#partial.buffer && piece.byteOffset === this.#partial.byteOffset + this.#partialBytes;
      this.#partialBytes += isInPlace ? piece.length : piece.copy(this.#partial, this.#partialBytes);
    }
    const frame = this.#partial;
    this.#partial = empty;
    this.#partialBytes = 0;
    this.#largestBytes = Math.max(this.#largestBytes, size);
    return frame;
  }

  /** A view of the next bytes of the first chunk. */
  #take(bytes: number): Buffer {
    const view = this.#chunks[0]!.subarray(this.#at, this.#at + bytes);
    this.#skip(bytes);
    return view;
  }

  #skip(bytes: number): void {
    this.#at += bytes;
    if (this.#at < this.#chunks[0]!.length) return;
    this.#chunks.shift();
    this.#at = 0;
  }
}
