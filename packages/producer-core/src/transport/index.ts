/** The transport contract, for implementers of transports. */

export { type ProtocolErrorName, protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
export { ConfigError, ProtocolError, SendonceError, TransportError, type TransportErrorKind } from '../errors.ts';
export { forwarded, isForwarded, withFixedKey } from '../forwarded.ts';
export { withIdempotencyKey } from '../idempotency-key.ts';
export type { LoggedError } from '../log/logged-error.ts';
export { type AnyLogger, type LogDetails, type LogEntry, type LogFields, writeLog } from '../log/logger.ts';
export { checkRecord } from '../record.ts';
export { platformRuntime, type Runtime, type TimerHandle } from '../runtime.ts';
export { scheduleLastCall } from '../time/last-call.ts';
export { backoffMs, type RetryPolicyOptions } from '../time/retry-policy.ts';
export { type CoordinatorKey, lookUpCoordinator } from './coordinator-lookup.ts';
export { inOneLine } from './in-one-line.ts';
export { afterMicrotasks, outsideCallers } from './platform-calls.ts';
export { type NextStartAttempt, StartAttempts, type StartAttemptsOptions } from './start-attempts.ts';
export type {
  Acks,
  BrokerMetadata,
  ClusterMetadata,
  MetadataOptions,
  PartitionMetadata,
  PartitionResult,
  ProducePartition,
  ProduceRequest,
  ProducerIdentity,
  ProduceTransaction,
  ProtocolAnswer,
  ProtocolRequestOptions,
  ProtocolResponse,
  ProtocolTransport,
  TopicMetadata,
  Transport,
} from './transport.ts';
export { maxPartitions } from './transport.ts';
