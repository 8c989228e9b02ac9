export type { BrokerState } from './broker/broker.ts';
export { type BrokerHandle, createMemoryCluster, type MemoryCluster } from './cluster.ts';
export type { DelayRange } from './config/delay-line.ts';
export type { DelayOption } from './config/delay-option.ts';
export type { ClusterEvent, ClusterEventListener, ClusterEventType } from './config/events.ts';
export type { MemoryClusterOptions, TopicOptions } from './config/options.ts';
export type { PartitionName } from './config/partition-name.ts';
export type { Profile } from './config/profile.ts';
export type { FaultMatch, RequestMatch } from './faults/fault-match.ts';
export type { ArmedFault, FaultRates, Faults, HeldReplies, When } from './faults/faults.ts';
export {
  type ConsumedRecord,
  ConsumerError,
  type ConsumerOptions,
  type MemoryConsumer,
} from './in-process/consumer.ts';
export type { PartitionHandle, ProducerStateEntry } from './in-process/partition-handle.ts';
export type { RecordFormats, RecordsOptions, TextRecord } from './in-process/read-records.ts';
export type { MemoryTransportOptions } from './in-process/transport.ts';
export type { UntilConsumedOptions } from './in-process/until-consumed.ts';
export type { DumpRow } from './log/dump.ts';
export type { ProducerBatchMetadata } from './log/producer-state.ts';
export type { ClusterAddress } from './wire/listen.ts';
export type { ListenOptions } from './wire/listen-options.ts';
