import type { ProducerRecord, RecordHeaders, RecordMetadata } from '@sendonce/producer-core';
import type { RelayHealth } from './health.ts';

export interface RelayInfo {
  /** Such as `public.sendonce_outbox`. */
  readonly table: string;
  health(): RelayHealth;
}

/** For tracing and metrics; `@sendonce/otel` implements them. A hook that throws is ignored. */
export interface OutboxHooks {
  /** Called by `add`, in the caller's context. Returns the headers to store instead of the record's, such as with the trace context. */
  onAdd?: ((record: ProducerRecord) => RecordHeaders | undefined) | undefined;
  /** Must call `send` before it returns, in the context that the record's headers carry. */
  aroundSend?: ((record: ProducerRecord, send: () => Promise<RecordMetadata>) => void) | undefined;
  /** Must call `start` before it returns. The relay's own queries run in the context of that call. */
  aroundRelay?: ((start: () => void, relay: RelayInfo) => void) | undefined;
  /** A relay has closed. */
  onRelayClosed?: ((relay: RelayInfo) => void) | undefined;
}
