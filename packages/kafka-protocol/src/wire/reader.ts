export const zeroUuid = 'AAAAAAAAAAAAAAAAAAAAAA';

/**
 * The bytes do not match the message's schema and version. Close the connection: its stream can no longer be trusted.
 */
export class MalformedMessageError extends Error {
  override readonly name = 'MalformedMessageError';
}

const varintBytesMax = 5;
const uuidBytes = 16;

/** Scratch buffer: copying eight bytes is cheaper than creating a DataView per message. */
const int64Bytes = new Uint8Array(8);
const int64View = new DataView(int64Bytes.buffer);

/** Caches the last UUID: responses repeat topic IDs, and formatting one takes 120 ns. */
const lastUuid = { bytes: new Uint8Array(uuidBytes), text: zeroUuid };

/** Reads Kafka's primitive types. Every length is checked against the remaining bytes before it is used. */
export class Reader {
  readonly #buffer: Buffer;
  #at = 0;

  constructor(buffer: Buffer) {
    this.#buffer = buffer;
  }

  get remaining(): number {
    return this.#buffer.length - this.#at;
  }

  int8(): number {
    return this.#buffer.readInt8(this.#advance(1));
  }

  int16(): number {
    return this.#buffer.readInt16BE(this.#advance(2));
  }

  int32(): number {
    return this.#buffer.readInt32BE(this.#advance(4));
  }

  int64(): bigint {
    const at = this.#advance(8);
    for (let i = 0; i < 8; i++) int64Bytes[i] = this.#buffer[at + i]!;
    return int64View.getBigInt64(0);
  }

  unsignedVarint(): number {
    let value = 0;
    for (let i = 0, weight = 1; i < varintBytesMax; i++, weight *= 0x80) {
      const byte = this.#buffer[this.#advance(1)]!;
      value += (byte & 0x7f) * weight;
      if (byte < 0x80) return value;
    }
    throw new MalformedMessageError(`a varint is longer than ${varintBytesMax} bytes`);
  }

  /** Reads the length of a string, array or bytes field; -1 for null. The inverse of `Writer.length`. */
  length(isCompact: boolean, fixedBytes: 2 | 4): number {
    if (isCompact) return this.unsignedVarint() - 1;
    return fixedBytes === 2 ? this.int16() : this.int32();
  }

  /** The next bytes, as a view. */
  view(bytes: number): Buffer {
    const at = this.#advance(bytes);
    return this.#buffer.subarray(at, at + bytes);
  }

  /** Returns a reader limited to the next `bytes` bytes. */
  part(bytes: number): Reader {
    return new Reader(this.view(bytes));
  }

  text(bytes: number): string {
    const at = this.#advance(bytes);
    return this.#buffer.toString('utf8', at, at + bytes);
  }

  uuid(): string {
    const at = this.#advance(uuidBytes);
    let isLast = true;
    for (let i = 0; i < uuidBytes; i++) {
      const byte = this.#buffer[at + i]!;
      if (byte !== lastUuid.bytes[i]) isLast = false;
      lastUuid.bytes[i] = byte;
    }
    if (!isLast) lastUuid.text = this.#buffer.toString('base64url', at, at + uuidBytes);
    return lastUuid.text;
  }

  #advance(bytes: number): number {
    const at = this.#at;
    if (bytes < 0 || bytes > this.#buffer.length - at)
      throw new MalformedMessageError(`expected ${bytes} bytes, but only ${this.remaining} remain`);
    this.#at = at + bytes;
    return at;
  }
}
