import { FrameSplitter } from '@sendonce/kafka-protocol';

/** The peer announced a frame that no Kafka broker would send. */
export class FrameLengthError extends Error {
  override readonly name = 'FrameLengthError';

  constructor(lengthBytes: number) {
    super(`the frame declares ${lengthBytes} bytes${guessAt(lengthBytes)}`);
  }
}

/**
 * Far above any response without records: metadata for 100,000 partitions is about 5 MB. A frame's memory grows with
 * the bytes received, not with its declared size.
 */
export const maxFrameBytes = 16 * 1024 * 1024;
/** Limit for small responses. Any peer can send one, and decoding a megabyte takes tens of milliseconds. */
export const maxShortFrameBytes = 64 * 1024;

const smallestFrameBytes = 4; // the correlation id
/** A shorter rest is read together with whatever follows it. */
const inPlaceFromBytes = 16 * 1024;

/** Recognizes other protocols whose first four bytes were read as a frame size. */
function guessAt(length: number): string {
  const firstByte = (length >>> 24) & 0xff;
  if (firstByte === 0x15 || firstByte === 0x16)
    return ', which looks like a TLS record. The listener requires TLS: set `ssl`';
  if (length === 0x48545450) return ', which spells "HTTP". The port belongs to a web server';
  return '';
}

/** Receives each frame without its size prefix. Unless `ownsBytes` is true, the bytes may be overwritten after the call. */
export type OnFrame = (frame: Buffer, ownsBytes: boolean) => void;

/** Splits a connection's bytes into responses, each limited to what its request can return. */
export class FrameReader {
  readonly #onFrame: OnFrame;
  readonly #frames: FrameSplitter;
  /** Held weakly, so that an idle connection keeps no memory. */
  #spare: WeakRef<ArrayBuffer> | null = null;
  #isBorrowed = false;
  #isInPlace = false;

  /** Both functions are called at the start of each frame. A frame that is only borrowed is reassembled in reused memory. */
  constructor(onFrame: OnFrame, longestBytes = (): number => maxFrameBytes, isBorrowed = (): boolean => false) {
    this.#onFrame = onFrame;
    this.#frames = new FrameSplitter(
      (length) => {
        if (length < smallestFrameBytes || length > longestBytes()) throw new FrameLengthError(length);
        this.#isBorrowed = isBorrowed();
      },
      (bytes) => this.#allocate(bytes),
    );
  }

  /** Memory into which the next chunk must be read, or `null` if any will do. */
  nextSpace(): Buffer | null {
    const { space } = this.#frames;
    this.#isInPlace = space.length >= inPlaceFromBytes;
    return this.#isInPlace ? space : null;
  }

  /** The caller may overwrite `chunk` afterwards. Throws {@link FrameLengthError}; the reader can't be used after that. */
  push(chunk: Buffer): void {
    this.#frames.push(chunk);
    for (let frame = this.#frames.next(); frame !== null; frame = this.#frames.next())
      this.#onFrame(frame, !this.#isBorrowed && (this.#isInPlace || frame.buffer !== chunk.buffer));
  }

  #allocate(bytes: number): Buffer {
    if (!this.#isBorrowed) return Buffer.allocUnsafe(bytes);
    let spare = this.#spare?.deref();
    if (spare === undefined || spare.byteLength < bytes) {
      spare = Buffer.allocUnsafeSlow(bytes).buffer;
      this.#spare = new WeakRef(spare);
    }
    return Buffer.from(spare, 0, bytes);
  }
}
