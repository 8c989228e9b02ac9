import { type Codec, compile, type Values } from './compiler.ts';
import { protocolErrorCodes } from './error-codes.ts';
import type { Fields, Given, ValueOf } from './fields.ts';
import { int16, int32, string } from './fields.ts';
import { Reader } from './reader.ts';
import { isWithin, readVersions, type VersionRange, type Versions } from './versions.ts';
import { Writer } from './writer.ts';

export const requestHeader = {
  requestApiKey: int16('0+'),
  requestApiVersion: int16('0+'),
  correlationId: int32('0+'),
  // Never compact, so that a broker can read it before it knows whether the version is flexible.
  clientId: string('1+', { nullable: '1+', compact: false }),
};

export const responseHeader = { correlationId: int32('0+') };

export type RequestHeader = ValueOf<typeof requestHeader>;

const sizeBytes = 4;
const errorCodeAt = 4;
const errorCodeEnd = errorCodeAt + 2;
const apiVersionsKey = 18;

type Kind = 'request' | 'response';

interface MessageCodec {
  readonly header: Codec;
  readonly body: Codec;
}

/** Shared by all messages: allocating a slab would cost more than encoding one. */
const writer = new Writer();

/** A Kafka API: its request and response schemas, and their wire encoding. */
export class Api<Q extends Fields = Fields, R extends Fields = Fields> {
  /** Kafka's name, e.g. `InitProducerId`. */
  readonly name: string;
  readonly key: number;
  readonly versions: VersionRange;
  /** Versions with compact lengths and tagged fields (KIP-482). */
  readonly flexible: Versions | 'none';
  readonly request: Q;
  readonly response: R;
  /** By version. */
  readonly #codecs: Readonly<Record<Kind, MessageCodec[]>> = { request: [], response: [] };

  constructor(
    name: string,
    key: number,
    versions: Versions,
    flexible: Versions | 'none',
    tables: { readonly request: Q; readonly response: R },
  ) {
    this.name = name;
    this.key = key;
    this.versions = readVersions(versions);
    this.flexible = flexible;
    this.request = tables.request;
    this.response = tables.response;
  }

  has(version: number): boolean {
    return version >= this.versions.min && version <= this.versions.max;
  }

  /** Returns the highest version supported by this schema and all the ranges, or `null` if there is none. */
  commonVersion(...ranges: readonly VersionRange[]): number | null {
    let { min, max } = this.versions;
    for (const range of ranges) {
      min = Math.max(min, range.min);
      max = Math.min(max, range.max);
    }
    return max >= min ? max : null;
  }

  isFlexible(version: number): boolean {
    return isWithin(version, this.flexible);
  }

  /** Encodes a size-prefixed frame as buffers to write in order. Record batches are included without copying. */
  encodeRequest(
    version: number,
    header: { readonly correlationId: number; readonly clientId: string | null },
    body: Given<ValueOf<Q>>,
  ): Uint8Array[] {
    const { correlationId, clientId } = header;
    const head = { requestApiKey: this.key, requestApiVersion: version, correlationId, clientId };
    return this.#encode('request', version, head, body);
  }

  /**
   * Decodes a request frame. Strings are copied; record batches are views of `frame`.
   * @throws {MalformedMessageError} if the frame is malformed.
   */
  decodeRequest(version: number, frame: Buffer): { readonly header: RequestHeader; readonly body: ValueOf<Q> } {
    return this.#decode('request', version, frame) as { header: RequestHeader; body: ValueOf<Q> };
  }

  /** Encodes a response, like {@link encodeRequest}. */
  encodeResponse(version: number, correlationId: number, body: Given<ValueOf<R>>): Uint8Array[] {
    return this.#encode('response', version, { correlationId }, body);
  }

  /** Decodes a response, like {@link decodeRequest}. */
  decodeResponse(
    version: number,
    frame: Buffer,
  ): { readonly header: ValueOf<typeof responseHeader>; readonly body: ValueOf<R> } {
    const decoded =
      this.key === apiVersionsKey && isRefusal(frame)
        ? this.#decodeRefusal(frame)
        : this.#decode('response', version, frame);
    return decoded as { header: { correlationId: number }; body: ValueOf<R> };
  }

  /** Some servers follow the error code with a body that is not v0. The code is enough to retry, so their list is empty. */
  #decodeRefusal(frame: Buffer): object {
    try {
      return this.#decode('response', 0, frame);
    } catch {
      const emptyList = Buffer.alloc(4);
      return this.#decode('response', 0, Buffer.concat([frame.subarray(0, errorCodeEnd), emptyList]));
    }
  }

  #encode(kind: Kind, version: number, head: object, message: object): Uint8Array[] {
    const { header, body } = this.#codec(kind, version);
    try {
      writer.int32(0);
      header.write(writer, head as Values);
      body.write(writer, message as Values);
    } catch (error) {
      writer.finish(); // Otherwise the next message would start with part of this one.
      throw error;
    }
    const size = writer.byteLength - sizeBytes;
    const pieces = writer.finish();
    const first = pieces[0]!;
    for (let at = 0; at < sizeBytes; at++) first[at] = size >>> (8 * (sizeBytes - 1 - at));
    return pieces;
  }

  #decode(kind: Kind, version: number, frame: Buffer): object {
    const { header, body } = this.#codec(kind, version);
    const reader = new Reader(frame);
    return { header: header.read(reader), body: body.read(reader) };
  }

  #codec(kind: Kind, version: number): MessageCodec {
    const known = this.#codecs[kind][version];
    if (known !== undefined) return known;
    if (!this.has(version)) {
      const { min, max } = this.versions;
      throw new RangeError(`${this.name} version ${version} is not supported; use a version from ${min} to ${max}`);
    }
    const body = compile(this[kind], version, this.isFlexible(version));
    const codec = { header: this.#header(kind, version), body };
    this.#codecs[kind][version] = codec;
    return codec;
  }

  #header(kind: Kind, version: number): Codec {
    const isFlexible = this.isFlexible(version);
    if (kind === 'request') return compile(requestHeader, isFlexible ? 2 : 1, isFlexible);
    // The ApiVersions response header is never flexible: the client does not know the broker's versions yet.
    const hasTags = isFlexible && this.key !== apiVersionsKey;
    return compile(responseHeader, hasTags ? 1 : 0, hasTags);
  }
}

/**
 * A broker that does not support the requested ApiVersions version returns UNSUPPORTED_VERSION in a v0 response
 * (KIP-511).
 */
function isRefusal(frame: Buffer): boolean {
  return frame.length >= errorCodeEnd && frame.readInt16BE(errorCodeAt) === protocolErrorCodes.UNSUPPORTED_VERSION;
}

/** Reads the header fields common to all request versions. Returns `null` if the frame is too short. */
export function peekRequest(
  frame: Buffer,
): { readonly apiKey: number; readonly version: number; readonly correlationId: number } | null {
  if (frame.length < 8) return null;
  return { apiKey: frame.readInt16BE(0), version: frame.readInt16BE(2), correlationId: frame.readInt32BE(4) };
}
