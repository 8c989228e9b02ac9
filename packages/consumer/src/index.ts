export { type CloseOptions, Consumer, createConsumer, type SeekTarget } from './consumer.ts';
export type { DedupOutcome, EffectOffset, MessageDeduplicator, ReadPlace } from './deduplicator.ts';
export { type DelayThenParkOptions, delayThenPark } from './delay-then-park.ts';
export type { DelayTopic } from './delay-topic.ts';
export { type Failure, type FailurePolicy, type RetryBackoff, retryForever, type Verdict } from './failure-policy.ts';
export type { BatchHandler, GroupMetadata, MessageContext, MessageHandler } from './handler.ts';
export type { BlockedPlace, ConsumerHealth, ConsumerState, Incident, PartitionHealth } from './health.ts';
export { type ConsumerMessage, MessageHeaders } from './message.ts';
export { type MessagesOfOptions, messagesOf } from './messages-of.ts';
export type { MovedRecord, ParkingProducer } from './moved-record.ts';
export type { ConsumerEvent, ConsumerHooks, ConsumerLogger } from './observe/events.ts';
export type { ConsumerOptions, InTransaction } from './options.ts';
export type { PartitionState } from './partition/partition.ts';
export type { CommittedOffset, PartitionLag } from './partition/partition-lag.ts';
export type { StartPosition } from './partition/start-offsets.ts';
export { type RetryThenParkOptions, retryThenPark } from './retry-then-park.ts';
export {
  type ReturnedCounts,
  type ReturningProducer,
  type ReturnParkedOptions,
  returnParked,
} from './return-parked.ts';
export type { TopicPartition } from './topic-partition.ts';
export type { OffsetTransaction, TransactionRunner } from './transaction-runner.ts';
export { UnprocessableError, type UnprocessableErrorOptions } from './unprocessable-error.ts';
