import { batchHeaderBytes, type CompressionCodec, headerAt, loadCodec } from '@sendonce/kafka-protocol/record-batch';
import { codecPackages } from '#codec-packages';

const names = ['gzip', 'snappy', 'lz4', 'zstd'] as const;
/** The bits of a batch's attributes that hold the codec ID. */
export const codecMask = 0b111;

/** Limits decompression, so that a small batch cannot exhaust memory. */
const decompressedBytesMax = 64 * 1024 * 1024;

/**
 * The cluster's codecs, used by brokers to validate compressed batches and by consumers to decode them. Each is loaded
 * on first use, if its package is installed.
 */
export class Codecs {
  readonly #loaded = new Map<number, CompressionCodec>();
  readonly #loading = new Map<number, Promise<void>>();
  /** Codecs that failed to load, with the error. */
  readonly #absent = new Map<number, Error>();

  constructor(given: readonly CompressionCodec[] = []) {
    for (const codec of given) this.#loaded.set(codec.id, codec);
  }

  get loaded(): CompressionCodec[] {
    return [...this.#loaded.values()];
  }

  /** Whether `load` must be called first. */
  isMissing(codecId: number): boolean {
    const isKnown = this.#loaded.has(codecId) || this.#absent.has(codecId);
    return !isKnown && codecId >= 1 && codecId <= names.length;
  }

  /** The codecs that a broker has to load before it can validate these batches. */
  missingFor(partitions: readonly { readonly batch: Uint8Array }[]): number[] {
    const missing = new Set<number>();
    for (const { batch } of partitions) {
      if (batch.length < batchHeaderBytes) continue;
      const codecId = batch[headerAt.attributes + 1]! & codecMask;
      if (this.isMissing(codecId)) missing.add(codecId);
    }
    return [...missing];
  }

  /** Resolves after the attempt; never rejects. */
  load(codecId: number): Promise<void> {
    let loading = this.#loading.get(codecId);
    if (loading === undefined) {
      const name = names[codecId - 1]!;
      loading = loadCodec(name, codecPackages[name]).then(
        (codec) => void this.#loaded.set(codecId, codec),
        (error: Error) => void this.#absent.set(codecId, error),
      );
      this.#loading.set(codecId, loading);
    }
    return loading;
  }

  /** @throws if the data is corrupt or the codec is unavailable. */
  readonly decompress = (codecId: number, bytes: Buffer): Buffer => {
    const codec = this.#loaded.get(codecId);
    if (codec === undefined) throw this.#absent.get(codecId) ?? new Error(`unknown compression codec ${codecId}`);
    const records = codec.decompress(bytes, decompressedBytesMax);
    return Buffer.from(records.buffer, records.byteOffset, records.byteLength);
  };
}
