import type { Versions } from './versions.ts';

// Messages are interpreted from tables. That costs about a microsecond per request, and avoids run-time code
// generation, which many services forbid.

/** Maps each Kafka primitive type to its TypeScript type. */
export interface PrimitiveTypes {
  bool: boolean;
  int8: number;
  int16: number;
  int32: number;
  int64: bigint;
  /** At most 32,767 bytes of UTF-8 in non-compact encoding. */
  string: string;
  /** Kafka's text form of a UUID: base64url, 22 characters. */
  uuid: string;
  /** Decoded as a view of the frame. */
  bytes: Uint8Array;
  /** Record batches. Decoded as a single view; encoded from any number of buffers, without copying. */
  records: readonly Uint8Array[];
}

export type PrimitiveName = keyof PrimitiveTypes;

export interface FieldOptions<T> {
  /**
   * Versions in which the field is nullable.
   * @defaultValue none
   */
  readonly nullable?: Versions;
  /**
   * The value used when the version lacks the field or the sender omits it.
   * @defaultValue zero or empty: `0`, `false`, `''` or `[]`
   */
  readonly default?: T | null;
  /**
   * The tag of a tagged field, in every version that has the field.
   * @defaultValue none (a regular field)
   */
  readonly tag?: number;
  /**
   * Set to `false` to use a fixed-size length even in flexible versions.
   * @defaultValue compact in flexible versions
   */
  readonly compact?: false;
}

/** One field of a message schema. */
export interface Field<T = unknown> extends FieldOptions<T> {
  readonly versions: Versions;
  readonly type: PrimitiveName | Fields;
  readonly isList: boolean;
  /** For type inference only; absent at run time. */
  readonly value?: T;
}

export interface Fields {
  readonly [name: string]: Field;
}

/** The decoded type of a message or struct. */
export type ValueOf<F extends Fields> = { readonly [K in keyof F]: F[K] extends Field<infer T> ? T : never };

/** The input type of an encoder: omitted fields take their defaults. */
export type Given<T> = T extends Uint8Array
  ? T
  : T extends readonly (infer E)[]
    ? readonly Given<E>[]
    : T extends object
      ? { readonly [K in keyof T]?: Given<T[K]> | undefined }
      : T;

type Nullable<T, O> = O extends { readonly nullable: Versions }
  ? T | null
  : O extends { readonly default: null }
    ? T | null
    : T;

const primitive =
  <N extends PrimitiveName>(type: N) =>
  <const O extends FieldOptions<PrimitiveTypes[N]>>(
    versions: Versions,
    options?: O,
  ): Field<Nullable<PrimitiveTypes[N], O>> => ({
    ...(options as FieldOptions<Nullable<PrimitiveTypes[N], O>> | undefined),
    versions,
    type,
    isList: false,
  });

export const bool = primitive('bool');
export const int8 = primitive('int8');
export const int16 = primitive('int16');
export const int32 = primitive('int32');
export const int64 = primitive('int64');
export const string = primitive('string');
export const uuid = primitive('uuid');
export const bytes = primitive('bytes');
export const records = primitive('records');

/** Options of a struct or array field. */
interface PartOptions {
  readonly nullable?: Versions;
  readonly default?: null;
  readonly tag?: number;
}

export function struct<const F extends Fields, const O extends PartOptions>(
  versions: Versions,
  type: F,
  options?: O,
): Field<Nullable<ValueOf<F>, O>> {
  return { ...options, versions, type, isList: false };
}

export function list<const F extends Fields, const O extends PartOptions>(
  versions: Versions,
  type: F,
  options?: O,
): Field<Nullable<readonly ValueOf<F>[], O>> {
  return { ...options, versions, type, isList: true };
}

export function listOf<N extends PrimitiveName, const O extends PartOptions>(
  versions: Versions,
  type: N,
  options?: O,
): Field<Nullable<readonly PrimitiveTypes[N][], O>> {
  return { ...options, versions, type, isList: true };
}
