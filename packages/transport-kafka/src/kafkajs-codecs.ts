import { SendonceError } from '@sendonce/foundation';
import { type Resolved, readOptions, wholeNumber } from '@sendonce/foundation/option-reader';
import { type CompressionCodec, loadAvailableCodecs, RecordBatchError } from '@sendonce/kafka-protocol/record-batch';

export interface KafkajsCodecsOptions {
  /**
   * Maximum decompressed size of one batch, in bytes.
   * @defaultValue `67108864` (64 MiB)
   */
  readonly maxDecompressedBytes?: number | undefined;
}

/** A compression codec in the form that kafkajs expects. */
export interface KafkajsCodec {
  compress(encoder: { readonly buffer: Buffer }): Promise<Uint8Array>;
  /**
   * Rejects with code `DECOMPRESSED_TOO_LARGE` if the batch exceeds the limit, or `DECOMPRESSION_FAILED` if it is
   * corrupt.
   */
  decompress(bytes: Buffer): Promise<Uint8Array>;
}

/** Codec factories by Kafka compression type ID. */
export type KafkajsCodecs = { readonly [id in CompressionCodec['id']]?: () => KafkajsCodec };

/**
 * Returns compression codecs for kafkajs consumers. Register them before the first consumer runs:
 * `Object.assign(CompressionCodecs, await kafkajsCodecs())`.
 *
 * kafkajs has no snappy, lz4 or zstd, and its gzip has no size limit, so one small batch can exhaust memory.
 * Snappy and lz4 are faster with the packages `snappy` and `lz4-napi`.
 */
export async function kafkajsCodecs(options: KafkajsCodecsOptions = {}): Promise<KafkajsCodecs> {
  const { maxDecompressedBytes } = readOptions<Resolved<KafkajsCodecsOptions>>('kafkajsCodecs', options, {
    maxDecompressedBytes: wholeNumber(64 * 1024 * 1024, { min: 1 }),
  });
  const codecs = await loadAvailableCodecs();
  return Object.fromEntries(codecs.map((codec) => [codec.id, () => forKafkajs(codec, maxDecompressedBytes)]));
}

function forKafkajs(codec: CompressionCodec, maxDecompressedBytes: number): KafkajsCodec {
  return {
    compress: async ({ buffer }) => codec.compress(buffer),
    async decompress(bytes) {
      try {
        return codec.decompress(bytes, maxDecompressedBytes);
      } catch (cause) {
        if (!(cause instanceof RecordBatchError)) throw cause;
        // kafkajs stops a consumer permanently after a non-retriable error.
        throw new SendonceError(
          `${cause.message}. The consumer cannot continue: raise maxDecompressedBytes, or seek past the batch.`,
          { code: cause.code, retriable: true, cause },
        );
      }
    },
  };
}
