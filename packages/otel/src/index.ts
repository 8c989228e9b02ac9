/** OpenTelemetry for sendonce. */
export type {
  ConsumerTelemetry,
  ObservedAttempt,
  ObservedConsumer,
  ObservedMessage,
  ObservedWaitingKey,
} from './consumer/consumer-contract.ts';
export type { AttemptSpans, KeyAttribute, RecordExceptions, TelemetryOptions } from './options.ts';
export type { ObservedRelay, OutboxTelemetry } from './outbox-hooks.ts';
export type { RelayedRow } from './relayed-row.ts';
export { createTelemetry, type Telemetry, type TelemetryInstrumentationConfig } from './telemetry.ts';
