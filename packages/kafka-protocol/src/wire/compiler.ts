import type { Field, Fields, PrimitiveName } from './fields.ts';
import { MalformedMessageError, type Reader, zeroUuid } from './reader.ts';
import { isWithin } from './versions.ts';
import { Writer } from './writer.ts';

/** Kafka's string limit, which also applies to compact strings. */
const textBytesMax = 32_767;

/** Encodes and decodes one version of a schema. */
export interface Codec {
  read(reader: Reader): Values;
  write(writer: Writer, value: Values): void;
}

export type Values = Record<string, unknown>;

/** A field's wire layout in one version. */
interface Column {
  readonly name: string;
  readonly field: Field;
  readonly type: PrimitiveName | Table;
  readonly isList: boolean;
  readonly isCompact: boolean;
  readonly isNullable: boolean;
  /** A nullable struct starts with a presence byte. */
  readonly isPartOrNull: boolean;
  /** Minimum encoded size of a value or element, used to bound array lengths. */
  readonly bytesMin: number;
  readonly missing: unknown;
  readonly version: number;
}

const noBytes = new Uint8Array();
/** Shared, because large responses contain many empty arrays. */
const noElements: readonly unknown[] = Object.freeze([]);
const numberBytes = { bool: 1, int8: 1, int16: 2, int32: 4, int64: 8, uuid: 16 } as const;

export function defaultOf(field: Field): unknown {
  if (field.default !== undefined) return field.default;
  if (field.isList || field.type === 'records') return [];
  if (typeof field.type === 'object')
    return Object.fromEntries(Object.entries(field.type).map(([name, each]) => [name, defaultOf(each)]));
  const zeros = { bool: false, int8: 0, int16: 0, int32: 0, int64: 0n, string: '', uuid: zeroUuid, bytes: noBytes };
  return zeros[field.type];
}

/** A tagged field with its default value is omitted. */
function isDefault(field: Field, value: unknown): boolean {
  if (value === null || field.default === null) return value === field.default;
  if (field.isList) return (value as readonly unknown[]).length === 0;
  if (typeof field.type !== 'object') return value === defaultOf(field);
  return Object.entries(field.type).every(([name, each]) => {
    const part = (value as Values)[name];
    return part === undefined || isDefault(each, part);
  });
}

function columnOf(name: string, field: Field, version: number, isFlexible: boolean): Column {
  const isCompact = isFlexible && field.compact !== false;
  const type = typeof field.type === 'object' ? new Table(field.type, version, isFlexible) : field.type;
  const isNullable = isWithin(version, field.nullable);
  const isPartOrNull = isNullable && !field.isList && typeof type === 'object';
  const bytesMin = isPartOrNull ? 1 : bytesMinOf(type, isCompact);
  return {
    name,
    field,
    type,
    isList: field.isList,
    isCompact,
    isNullable,
    isPartOrNull,
    bytesMin,
    missing: defaultOf(field),
    version,
  };
}

function bytesMinOf(type: PrimitiveName | Table, isCompact: boolean): number {
  if (typeof type === 'object') return type.bytesMin;
  if (type === 'string') return isCompact ? 1 : 2;
  if (type === 'bytes' || type === 'records') return isCompact ? 1 : 4;
  return numberBytes[type];
}

/** Builds the codec for one version of a schema: regular fields in order, then tagged fields in flexible versions. */
export function compile(fields: Fields, version: number, isFlexible: boolean): Codec {
  return new Table(fields, version, isFlexible);
}

// Hot path. Loops and one `switch` are used instead of an object per type, because a megamorphic call costs more than
// encoding most fields.

class Table implements Codec {
  readonly bytesMin: number;
  readonly #isFlexible: boolean;
  readonly #columns: readonly Column[];
  /** In the order of their tags. */
  readonly #tagged: readonly Column[];
  /** Defaults for fields that are absent from this version or optional. */
  readonly #defaults: readonly { readonly name: string; readonly missing: unknown }[];

  constructor(fields: Fields, version: number, isFlexible: boolean) {
    const here = Object.entries(fields)
      .filter(([, field]) => isWithin(version, field.versions))
      .map(([name, field]) => columnOf(name, field, version, isFlexible));
    this.#isFlexible = isFlexible;
    this.#columns = here.filter(({ field }) => field.tag === undefined);
    this.#tagged = here
      .filter(({ field }) => field.tag !== undefined)
      .sort((one, other) => one.field.tag! - other.field.tag!);
    const always = new Set(this.#columns.map(({ name }) => name));
    this.#defaults = Object.entries(fields)
      .filter(([name]) => !always.has(name))
      .map(([name, field]) => ({ name, missing: defaultOf(field) }));
    const sizes = this.#columns.map(({ isList, isCompact, bytesMin }) => (isList ? (isCompact ? 1 : 4) : bytesMin));
    this.bytesMin = sizes.reduce((sum, bytes) => sum + bytes, isFlexible ? 1 : 0);
  }

  read(reader: Reader): Values {
    const value: Values = {};
    for (const column of this.#columns) value[column.name] = readColumn(reader, column);
    for (const { name, missing } of this.#defaults) value[name] = missing;
    if (this.#isFlexible) this.#readTagged(reader, value);
    return value;
  }

  write(writer: Writer, value: Values): void {
    for (const column of this.#columns) {
      const given = value[column.name];
      writeColumn(writer, column, given === undefined ? column.missing : given);
    }
    if (this.#isFlexible) this.#writeTagged(writer, value);
  }

  /** Unknown tags are skipped. */
  #readTagged(reader: Reader, value: Values): void {
    const count = reader.unsignedVarint();
    for (let i = 0; i < count; i++) {
      const tag = reader.unsignedVarint();
      const content = reader.part(reader.unsignedVarint());
      const column = this.#tagged.find(({ field }) => field.tag === tag);
      if (column !== undefined) value[column.name] = readColumn(content, column);
    }
  }

  #writeTagged(writer: Writer, value: Values): void {
    const given =
      this.#tagged.length === 0
        ? this.#tagged
        : this.#tagged.filter(({ name, field }) => value[name] !== undefined && !isDefault(field, value[name]));
    writer.unsignedVarint(given.length);
    for (const column of given) {
      const content = new Writer();
      writeColumn(content, column, value[column.name]);
      writer.unsignedVarint(column.field.tag!);
      writer.unsignedVarint(content.byteLength);
      for (const piece of content.finish()) writer.piece(piece);
    }
  }
}

function readColumn(reader: Reader, column: Column): unknown {
  if (column.isPartOrNull && reader.int8() < 0) return null;
  if (!column.isList) return readValue(reader, column);
  const count = reader.length(column.isCompact, 4);
  if (count === -1) return nothing(column);
  if (count < 0 || count * column.bytesMin > reader.remaining)
    throw new MalformedMessageError(`an array declares ${count} elements, but only ${reader.remaining} bytes remain`);
  if (count === 0) return noElements;
  // Preallocated: a growing array reserves 17 slots on the first push, and most hold one to three elements.
  const elements = new Array<unknown>(count);
  for (let i = 0; i < count; i++) elements[i] = readValue(reader, column);
  return elements;
}

function readValue(reader: Reader, column: Column): unknown {
  const { type, isCompact } = column;
  switch (type) {
    case 'int32':
      return reader.int32();
    case 'int64':
      return reader.int64();
    case 'int16':
      return reader.int16();
    case 'int8':
      return reader.int8();
    case 'bool':
      return reader.int8() !== 0;
    case 'uuid':
      return reader.uuid();
    case 'string': {
      const bytes = reader.length(isCompact, 2);
      if (bytes === -1) return nothing(column);
      const text = reader.text(bytes);
      // An invalid UTF-8 byte decodes to a three-byte replacement character.
      if (3 * bytes > textBytesMax && Buffer.byteLength(text) > textBytesMax)
        throw new MalformedMessageError(`${column.name} is longer than ${textBytesMax} bytes`);
      return text;
    }
    case 'bytes': {
      const bytes = reader.length(isCompact, 4);
      return bytes === -1 ? nothing(column) : reader.view(bytes);
    }
    case 'records': {
      const bytes = reader.length(isCompact, 4);
      if (bytes === -1) return nothing(column);
      return bytes === 0 ? [] : [reader.view(bytes)];
    }
    default:
      return type.read(reader);
  }
}

function nothing({ name, isNullable, version }: Column): null {
  if (isNullable) return null;
  throw new MalformedMessageError(`${name} is null, which version ${version} does not allow`);
}

function writeColumn(writer: Writer, column: Column, value: unknown): void {
  const { isCompact, isList } = column;
  if (value === null) {
    if (!column.isNullable) throw new TypeError(`${column.name} must not be null in version ${column.version}`);
    if (column.isPartOrNull) writer.int8(-1);
    else writer.length(-1, isCompact, column.type === 'string' && !isList ? 2 : 4);
  } else if (isList) {
    const elements = value as readonly unknown[];
    writer.length(elements.length, isCompact, 4);
    for (const element of elements) writeValue(writer, column, element);
  } else {
    if (column.isPartOrNull) writer.int8(1);
    writeValue(writer, column, value);
  }
}

function writeValue(writer: Writer, { type, isCompact }: Column, value: unknown): void {
  switch (type) {
    case 'int32':
      writer.int32(value as number);
      break;
    case 'int64':
      writer.int64(value as bigint);
      break;
    case 'int16':
      writer.int16(value as number);
      break;
    case 'int8':
      writer.int8(value as number);
      break;
    case 'bool':
      writer.int8(value ? 1 : 0);
      break;
    case 'uuid':
      writer.uuid(value as string);
      break;
    case 'string':
      writer.string(value as string, isCompact);
      break;
    case 'bytes':
      writer.pieces([value as Uint8Array], isCompact);
      break;
    case 'records':
      writer.pieces(value as readonly Uint8Array[], isCompact);
      break;
    default:
      type.write(writer, value as Values);
  }
}
