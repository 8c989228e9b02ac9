import { FrameSplitter } from '@sendonce/kafka-protocol';

/** The peer announced a frame that no Kafka broker would send. */
export class FrameLengthError extends Error {
  override readonly name = 'FrameLengthError';
  readonly lengthBytes: number;

  constructor(lengthBytes: number) {
    super(`the frame declares ${lengthBytes} bytes${guessAt(lengthBytes)}`);
    this.lengthBytes = lengthBytes;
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

  /** `longestBytes` is called at the start of each frame. */
  constructor(onFrame: OnFrame, longestBytes: () => number = () => maxFrameBytes) {
    this.#onFrame = onFrame;
    this.#frames = new FrameSplitter((length) => {
      if (length < smallestFrameBytes || length > longestBytes()) throw new FrameLengthError(length);
    });
  }

  /** The caller may overwrite `chunk` afterwards. Throws {@link FrameLengthError}; the reader can't be used after that. */
  push(chunk: Buffer): void {
    this.#frames.push(chunk);
    for (let frame = this.#frames.next(); frame !== null; frame = this.#frames.next())
      this.#onFrame(frame, frame.buffer !== chunk.buffer);
  }
}
