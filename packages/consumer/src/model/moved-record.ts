/** A record for a retry or dead-letter topic, or for a replay. */
export interface MovedRecord {
  readonly topic: string;
  /** If absent, the key's hash chooses. */
  readonly partition?: number | undefined;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: readonly (readonly [name: string, value: Buffer | string | null])[];
}

/** The part of a producer that writes to retry and dead-letter topics. */
export interface DeadLetterProducer {
  /** `signal` ends a wait for a missing topic, which would otherwise hold up a shutdown. */
  send(record: MovedRecord, options?: { readonly signal?: AbortSignal | undefined }): Promise<unknown>;
}

/** @deprecated Use {@link DeadLetterProducer}. */
export type ParkingProducer = DeadLetterProducer;
