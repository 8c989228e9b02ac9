/** The transport contract. */

export { type CoordinatorKey, lookUpCoordinator, noCoordinatorAdvice } from './coordinator-lookup.ts';
export { paddedApiVersions } from './padded-api-versions.ts';
export { ProtocolError } from './protocol-error.ts';
export { leadsAll, resultsAfterCopies, topicsOf } from './request-copies.ts';
export { SilenceWatch, type WatchedConnection } from './silence-watch.ts';
export { type NextStartAttempt, StartAttempts, type StartAttemptsOptions } from './start-attempts.ts';
export type {
  Acks,
  BrokerMetadata,
  ClusterMetadata,
  ConnectionSetups,
  MetadataOptions,
  PartitionMetadata,
  PartitionResult,
  ProducePartition,
  ProduceRequest,
  ProducerIdentity,
  ProduceTransaction,
  ProtocolRequestOptions,
  ProtocolResponse,
  ProtocolTransport,
  SentRequest,
  TopicMetadata,
  Transport,
} from './transport.ts';
export { maxPartitions } from './transport.ts';
