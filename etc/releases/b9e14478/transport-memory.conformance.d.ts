import type { CompressionCodec } from './kafka-protocol.record-batch.js';
import type { ProtocolTransport } from './kafka-protocol.transport.js';
import { Runtime } from './kafka-protocol.common.js';
import type { Transport } from './kafka-protocol.transport.js';
export declare interface ConformanceTest {
    readonly name: string;
    readonly run: () => Promise<void>;
}
export declare function conformanceTestsInProcess(wrap: (inner: ProtocolTransport, runtime: Runtime) => Transport, behaviour?: Pick<MemoryClusterOptions, 'profile' | 'transactionVersion'>): ConformanceTest[];
export declare function conformanceTestsOverTcp(create: (brokers: readonly string[]) => Transport): ConformanceTest[];
declare type DelayOption = number | DelayRange;
declare interface DelayRange {
    readonly minMs: number;
    readonly maxMs: number;
}
declare interface MemoryClusterOptions {
    readonly brokers?: number | undefined;
    readonly topics?: Readonly<Record<string, TopicOptions>> | undefined;
    readonly runtime?: Runtime | undefined;
    readonly seed?: number | undefined;
    readonly profile?: Profile | undefined;
    readonly topicIds?: boolean | undefined;
    readonly producerIdExpirationMs?: number | undefined;
    readonly producerIdExpirationCheckMs?: number | undefined;
    readonly producerIdBlockSize?: number | undefined;
    readonly firstProducerId?: number | undefined;
    readonly firstProducerEpoch?: number | undefined;
    readonly producerIdBlockDelayMs?: DelayOption | undefined;
    readonly transactionVersion?: 1 | 2 | undefined;
    readonly transactionMaxTimeoutMs?: number | undefined;
    readonly transactionTimeoutCheckMs?: number | undefined;
    readonly transactionalIdExpirationMs?: number | undefined;
    readonly maxMessageBytes?: number | undefined;
    readonly retentionBytes?: number | undefined;
    readonly autoCreateTopics?: boolean | undefined;
    readonly latencyMs?: DelayOption | undefined;
    readonly replicationDelayMs?: DelayOption | undefined;
    readonly metadataDelayMs?: DelayOption | undefined;
    readonly electionDelayMs?: number | undefined;
    readonly sessionTimeoutMs?: number | undefined;
    readonly groupMinSessionTimeoutMs?: number | undefined;
    readonly groupMaxSessionTimeoutMs?: number | undefined;
    readonly offsetsRetentionMs?: number | undefined;
    readonly racks?: readonly string[] | undefined;
    readonly consumerByteRate?: number | undefined;
    readonly fetchSessionSlots?: number | undefined;
    readonly codecs?: readonly CompressionCodec[] | undefined;
}
declare type Profile = 'tutorial' | 'kafka-4' | 'redpanda';
declare interface TopicOptions {
    readonly partitions?: number | undefined;
    readonly replicationFactor?: number | undefined;
    readonly minInsyncReplicas?: number | undefined;
    readonly segmentBytes?: number | undefined;
    readonly retentionBytes?: number | undefined;
    readonly retentionMs?: number | undefined;
    readonly timestampType?: 'CreateTime' | 'LogAppendTime' | undefined;
    readonly maxMessageBytes?: number | undefined;
    readonly firstOffset?: number | undefined;
    readonly configs?: Readonly<Record<string, string | number | boolean>> | undefined;
}
export { }
