export type RecordBytes = Uint8Array | string | null;

/** Headers as Kafka keeps them: ordered, a name may repeat, a value may be null. An object is the short form. */
export type RecordHeaders =
  | readonly (readonly [name: string, value: RecordBytes])[]
  | Readonly<Record<string, RecordBytes | readonly RecordBytes[]>>;
