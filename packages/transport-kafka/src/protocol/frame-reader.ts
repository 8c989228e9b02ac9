import { FrameSplitter } from '@sendonce/kafka-protocol';

/** The peer announced a frame that no Kafka broker would send. */
export class FrameLengthError extends Error {
  override readonly name = 'FrameLengthError';
  readonly lengthBytes: number;

  constructor(lengthBytes: number) {
    super(`a frame of ${lengthBytes} bytes is announced${guessAt(lengthBytes)}`);
    this.lengthBytes = lengthBytes;
  }
}

/**
 * Far more than any reply that has no records: metadata of 100,000 partitions takes about 5 MB. Memory for a frame grows with the bytes
 * that arrive, not with the length that is announced.
 */
export const maxFrameBytes = 16 * 1024 * 1024;
/** For answers that name a few numbers. Anybody who is reached may send them, and to read a megabyte takes tens of milliseconds. */
export const maxShortFrameBytes = 64 * 1024;

const smallestFrameBytes = 4; // the correlation id

/** The first four bytes of what is not Kafka are read as a length; some are well known. */
function guessAt(length: number): string {
  const firstByte = (length >>> 24) & 0xff;
  if (firstByte === 0x15 || firstByte === 0x16)
    return ': these are the first bytes of TLS. The listener wants TLS: set `ssl`';
  if (length === 0x48545450) return ': these are the letters "HTTP". The port belongs to a web server';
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
