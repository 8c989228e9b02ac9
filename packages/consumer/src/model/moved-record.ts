/** A record that is written to a retry or dead-letter topic, or replayed from a dead-letter topic. */
export interface MovedRecord {
  readonly topic: string;
  /** The partition to write to. If it is absent, the hash of the key chooses one. */
  readonly partition?: number | undefined;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: readonly (readonly [name: string, value: Buffer | string | null])[];
}

/** The part of a producer that writes to retry and dead-letter topics. */
export interface DeadLetterProducer {
  /** Writes a record. `signal` ends a wait for a missing topic, which would otherwise hold up a shutdown. */
  send(record: MovedRecord, options?: { readonly signal?: AbortSignal | undefined }): Promise<unknown>;
}
