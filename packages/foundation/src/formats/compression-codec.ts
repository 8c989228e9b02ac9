/** The compression codec IDs of record batch v2. */
export const codecIds = { none: 0, gzip: 1, snappy: 2, lz4: 3, zstd: 4 } as const;

export type CompressionName = keyof typeof codecIds;

/** The names of the built-in codecs and of those loaded from optional packages. */
export type CodecName = Exclude<CompressionName, 'none'>;

/** Compresses and decompresses the records section of a batch. Plug in your own wherever a codec's name is accepted. */
export interface CompressionCodec {
  /** For messages and statistics. */
  readonly name: string;
  /** The codec ID in the batch attributes: 1 gzip, 2 snappy, 3 lz4, 4 zstd. Consumers choose their decoder by it. */
  readonly id: 1 | 2 | 3 | 4;
  /** May be asynchronous. Must not modify or retain `bytes`. */
  compress(bytes: Uint8Array): Uint8Array | Promise<Uint8Array>;
  /**
   * @throws {RecordBatchError} `DECOMPRESSED_TOO_LARGE`, before that much is allocated, when the result would exceed
   * `maxBytes`; `DECOMPRESSION_FAILED` when `bytes` are not valid for this codec.
   */
  decompress(bytes: Uint8Array, maxBytes: number): Uint8Array;
}
