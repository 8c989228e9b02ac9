import { type Codec, compile, type Values } from './compiler.ts';
import type { Fields, Given, ValueOf } from './fields.ts';
import { Reader } from './reader.ts';
import { isWithin, readVersions, type VersionRange, type Versions } from './versions.ts';
import { Writer } from './writer.ts';

/**
 * A version-prefixed message embedded in a bytes field (the consumer protocol) or in a record of a coordinator's
 * internal topic.
 */
export class EmbeddedMessage<F extends Fields = Fields> {
  /** Kafka's name. */
  readonly name: string;
  readonly versions: VersionRange;
  readonly fields: F;
  /** Versions with compact lengths and tagged fields. */
  readonly flexible: Versions | undefined;
  readonly #codecs = new Map<number, Codec>();

  constructor(name: string, versions: Versions, fields: F, flexible?: Versions) {
    this.name = name;
    this.versions = readVersions(versions);
    this.fields = fields;
    this.flexible = flexible;
  }

  encode(version: number, value: Given<ValueOf<F>>): Buffer {
    const writer = new Writer();
    writer.int16(version);
    this.#codec(version).write(writer, value as Values);
    return Buffer.concat(writer.finish());
  }

  /**
   * Decodes a message. For a version newer than the schema, only the known fields are read: later versions only append
   * fields.
   * @throws {MalformedMessageError} if the message is malformed.
   */
  decode(bytes: Uint8Array): ValueOf<F> {
    const reader = new Reader(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
    const version = Math.max(this.versions.min, Math.min(reader.int16(), this.versions.max));
    return this.#codec(version).read(reader) as ValueOf<F>;
  }

  #codec(version: number): Codec {
    const known = this.#codecs.get(version);
    if (known !== undefined) return known;
    const codec = compile(this.fields, version, isWithin(version, this.flexible));
    this.#codecs.set(version, codec);
    return codec;
  }
}
