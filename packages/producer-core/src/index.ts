/** The producer API for applications. */

export type {
  AnyLogger,
  LogEntry,
  LogFields,
  LoggedError,
  Runtime,
  TimerHandle,
} from '@sendonce/kafka-protocol/common';
export {
  ConfigError,
  ProtocolError,
  SendonceError,
  TransportError,
  type TransportErrorKind,
} from '@sendonce/kafka-protocol/common';
export type { CompressionCodec, CompressionName } from '@sendonce/kafka-protocol/record-batch';
export { Producer } from './abstract-producer.ts';
export type { CloseOptions, CreateProducerOptions, SendOptions } from './call-options.ts';
export { createProducer } from './create-producer.ts';
export {
  AuthorizationError,
  BufferFullError,
  DeliveryError,
  type DeliveryStatus,
  DeliveryTimeoutError,
  type Fate,
  ProducerClosedError,
  ProducerFencedError,
  RecordTooLargeError,
  TransactionError,
  type TransactionOutcome,
} from './errors.ts';
export { forwarded } from './forwarded.ts';
export type { Guarantees } from './guarantees.ts';
export type { BlockedPlace, BlockedSource, ProducerHealth } from './health.ts';
export { channelHooks, type RecordMessage } from './hooks/channel-hooks.ts';
export { combineHooks } from './hooks/combine-hooks.ts';
export type {
  AttemptInfo,
  AttemptOutcome,
  BatchInfo,
  BatchOutcome,
  ProducerEvent,
  ProducerHooks,
  ProducerIdOutcome,
  ProducerIdRequest,
  ProducerInfo,
  ProducerLogger,
  RecordWatch,
  TransactionEnd,
  TransactionInfo,
} from './hooks/hooks.ts';
export type { IdempotencyKeyReader } from './idempotency-key.ts';
export type { Partitioner, ProducerOptions, TransactionalProducerOptions } from './options.ts';
export type { OnSettled } from './partition/settler.ts';
export { partitionForKey } from './partitioner/murmur2.ts';
export { createProducerPool, type ProducerPool, type ProducerPoolOptions } from './producer-pool.ts';
export type { ProducerRecord, RecordBytes, RecordHeaders, RecordMetadata } from './record.ts';
export { SendBatchError, type SendBatchResult } from './send-batch.ts';
export type { ProducerState, ProducerStats } from './stats/stats.ts';
export {
  type BegunTransaction,
  type Transaction,
  TransactionalProducer,
  type TransactionOptions,
} from './transaction/abstract-transactional-producer.ts';
export type { ConsumedRecord, ConsumerGroupMetadata } from './transaction/consumed-offsets.ts';
export {
  createTransactionPool,
  type TransactionPool,
  type TransactionPoolOptions,
} from './transaction/transaction-pool.ts';
