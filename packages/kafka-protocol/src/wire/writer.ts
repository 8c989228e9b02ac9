const firstSlabBytes = 512;
const largestSlabBytes = 64 * 1024;
const uuidLength = 22;
const uuidBytes = 16;
/** Most names are short ASCII strings, which a loop writes faster than a native call. */
const shortTextLength = 40;

/** Base64url values by character code; -1 for invalid characters. */
const sextets = new Int8Array(128).fill(-1);
const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
for (let i = 0; i < alphabet.length; i++) sextets[alphabet.charCodeAt(i)] = i;

/**
 * Writes Kafka's primitive types to a list of buffers. Fields go into slabs; each record batch becomes its own buffer,
 * without copying. A writer can encode many messages, but never reuses slab bytes, since a socket may still reference
 * them.
 */
export class Writer {
  #pieces: Uint8Array[] = [];
  #slab = Buffer.allocUnsafe(firstSlabBytes);
  #view = viewOf(this.#slab);
  #start = 0;
  #at = 0;
  #cutBytes = 0;

  /** Bytes written since {@link finish}. */
  get byteLength(): number {
    return this.#cutBytes + this.#at - this.#start;
  }

  /** Returns everything written since the previous call, in order. */
  finish(): Uint8Array[] {
    this.#cut();
    const pieces = this.#pieces;
    this.#pieces = [];
    this.#cutBytes = 0;
    return pieces;
  }

  int8(value: number): void {
    const at = this.#room(1);
    this.#slab.writeInt8(value, at);
  }

  int16(value: number): void {
    const at = this.#room(2);
    this.#slab.writeInt16BE(value, at);
  }

  int32(value: number): void {
    const at = this.#room(4);
    this.#slab.writeInt32BE(value, at);
  }

  /** Uses a DataView: `writeBigInt64BE` is ten times slower. */
  int64(value: bigint): void {
    if (BigInt.asIntN(64, value) !== value) throw new RangeError(`${value} does not fit in 64 bits`);
    const at = this.#room(8);
    this.#view.setBigInt64(at, value);
  }

  unsignedVarint(value: number): void {
    let rest = value;
    while (rest >= 0x80) {
      this.#byte((rest & 0x7f) | 0x80);
      rest >>>= 7;
    }
    this.#byte(rest);
  }

  /**
   * Pass -1 for null. A compact length is stored plus one, so 0 is null; a fixed one takes two bytes for strings,
   * otherwise four.
   */
  length(value: number, isCompact: boolean, fixedBytes: 2 | 4): void {
    if (isCompact) this.unsignedVarint(value + 1);
    else if (fixedBytes === 2) this.int16(value);
    else this.int32(value);
  }

  string(value: string, isCompact: boolean): void {
    if (value.length <= shortTextLength && this.#ascii(value, isCompact)) return;
    const bytes = Buffer.byteLength(value);
    this.length(bytes, isCompact, 2);
    const at = this.#room(bytes);
    this.#slab.write(value, at, bytes);
  }

  uuid(value: string): void {
    const at = this.#room(uuidBytes);
    let isRight = value.length === uuidLength;
    for (let i = 0, to = at, bits = 0; i < uuidLength; i++) {
      const sextet = sextets[value.charCodeAt(i)] ?? -1;
      if (sextet === -1) isRight = false;
      bits = (bits << 6) | sextet;
      // Four characters encode three bytes; each but the first completes a byte.
      if (i % 4 > 0) this.#slab[to++] = bits >> (6 - 2 * (i % 4));
    }
    if (!isRight) throw new TypeError(`"${value}" is not a UUID in Kafka's format (22 characters of base64url)`);
  }

  /**
   * Writes a length prefix and references the buffers without copying. They must not change until they have been sent.
   */
  pieces(pieces: readonly Uint8Array[], isCompact: boolean): void {
    let bytes = 0;
    for (const piece of pieces) bytes += piece.length;
    this.length(bytes, isCompact, 4);
    for (const piece of pieces) this.piece(piece);
  }

  /** As {@link pieces}, without a length. */
  piece(bytes: Uint8Array): void {
    this.#cut();
    this.#pieces.push(bytes);
    this.#cutBytes += bytes.length;
  }

  /** Returns false and writes nothing if the string is not ASCII. */
  #ascii(value: string, isCompact: boolean): boolean {
    const { length } = value;
    const lengthBytes = isCompact ? 1 : 2;
    const at = this.#room(lengthBytes + length);
    if (isCompact) this.#slab[at] = length + 1;
    else this.#slab.writeInt16BE(length, at);
    for (let i = 0; i < length; i++) {
      const code = value.charCodeAt(i);
      if (code >= 0x80) {
        this.#at = at;
        return false;
      }
      this.#slab[at + lengthBytes + i] = code;
    }
    return true;
  }

  #byte(value: number): void {
    const at = this.#room(1);
    this.#slab[at] = value;
  }

  /** Reserves bytes and returns their position. It may start a new slab, so call it before reading `#slab`. */
  #room(bytes: number): number {
    if (this.#slab.length - this.#at < bytes) this.#nextSlab(bytes);
    const at = this.#at;
    this.#at += bytes;
    return at;
  }

  #nextSlab(bytes: number): void {
    this.#cut();
    this.#slab = Buffer.allocUnsafe(Math.max(bytes, Math.min(largestSlabBytes, 2 * this.#slab.length)));
    this.#view = viewOf(this.#slab);
    this.#start = 0;
    this.#at = 0;
  }

  #cut(): void {
    if (this.#at === this.#start) return;
    this.#pieces.push(this.#slab.subarray(this.#start, this.#at));
    this.#cutBytes += this.#at - this.#start;
    this.#start = this.#at;
  }
}

const viewOf = ({ buffer, byteOffset, length }: Buffer) => new DataView(buffer, byteOffset, length);
