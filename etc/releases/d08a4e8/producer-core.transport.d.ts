import type { Api } from './kafka-protocol.js';
import type { Fields } from './kafka-protocol.js';
import type { Given } from './kafka-protocol.js';
import type { ValueOf } from './kafka-protocol.js';
import type { VersionRange } from './kafka-protocol.js';
export declare type Acks = 'all' | 'leader' | 'none';
export declare function backoffMs({ retryBackoffMs, retryBackoffMaxMs }: RetryPolicyOptions, failures: number, random: number): number;
export declare interface BrokerMetadata {
    readonly brokerId: number;
    readonly host: string;
    readonly port: number;
}
export declare interface ClusterMetadata {
    readonly brokers: readonly BrokerMetadata[];
    readonly topics: readonly TopicMetadata[];
}
export declare class ConfigError extends SendonceError {
    readonly name = "ConfigError";
    readonly fields: readonly string[];
    constructor(message: string, fields: readonly string[], options?: ErrorOptions);
}
export declare function inOneLine(text: string, maxCharacters: number): string;
export declare const maxPartitions = 20000;
export declare interface MetadataOptions {
    readonly allowAutoTopicCreation?: boolean | undefined;
}
export declare interface NextStartAttempt {
    readonly pauseMs: number;
    readonly warning: string | null;
}
export declare interface PartitionMetadata {
    readonly partition: number;
    readonly errorCode: number;
    readonly leader: number;
    readonly leaderEpoch: number;
}
export declare interface PartitionResult {
    readonly topic: string;
    readonly partition: number;
    readonly errorCode: number;
    readonly errorMessage?: string | undefined;
    readonly baseOffset: bigint;
    readonly logAppendTimeMs: number;
    readonly logStartOffset: bigint;
    readonly currentLeader?: {
        readonly brokerId: number;
        readonly leaderEpoch: number;
    } | undefined;
}
export declare const platformRuntime: Runtime;
export declare interface ProducePartition {
    readonly topic: string;
    readonly topicId?: string | undefined;
    readonly partition: number;
    readonly batch: Uint8Array;
}
export declare interface ProduceRequest {
    readonly acks: Acks;
    readonly timeoutMs: number;
    readonly partitions: readonly ProducePartition[];
    readonly transaction?: ProduceTransaction | undefined;
}
export declare interface ProducerIdentity {
    readonly producerId: bigint;
    readonly epoch: number;
}
export declare interface ProduceTransaction {
    readonly transactionalId: string;
    readonly version: 1 | 2;
}
export declare interface ProtocolAnswer<R extends Fields> {
    readonly version: number;
    readonly body: ValueOf<R>;
}
export declare class ProtocolError extends SendonceError {
    readonly name = "ProtocolError";
    readonly errorCode: number;
    readonly errorName: string;
    constructor(message: string, errorCode: number, options?: ProtocolErrorOptions);
}
export declare const protocolErrorCodes: {
    readonly UNKNOWN_SERVER_ERROR: -1;
    readonly NONE: 0;
    readonly OFFSET_OUT_OF_RANGE: 1;
    readonly CORRUPT_MESSAGE: 2;
    readonly UNKNOWN_TOPIC_OR_PARTITION: 3;
    readonly LEADER_NOT_AVAILABLE: 5;
    readonly NOT_LEADER_OR_FOLLOWER: 6;
    readonly REQUEST_TIMED_OUT: 7;
    readonly BROKER_NOT_AVAILABLE: 8;
    readonly REPLICA_NOT_AVAILABLE: 9;
    readonly MESSAGE_TOO_LARGE: 10;
    readonly NETWORK_EXCEPTION: 13;
    readonly COORDINATOR_LOAD_IN_PROGRESS: 14;
    readonly COORDINATOR_NOT_AVAILABLE: 15;
    readonly NOT_COORDINATOR: 16;
    readonly INVALID_TOPIC_EXCEPTION: 17;
    readonly RECORD_LIST_TOO_LARGE: 18;
    readonly NOT_ENOUGH_REPLICAS: 19;
    readonly NOT_ENOUGH_REPLICAS_AFTER_APPEND: 20;
    readonly INVALID_REQUIRED_ACKS: 21;
    readonly ILLEGAL_GENERATION: 22;
    readonly UNKNOWN_MEMBER_ID: 25;
    readonly TOPIC_AUTHORIZATION_FAILED: 29;
    readonly GROUP_AUTHORIZATION_FAILED: 30;
    readonly CLUSTER_AUTHORIZATION_FAILED: 31;
    readonly INVALID_TIMESTAMP: 32;
    readonly UNSUPPORTED_SASL_MECHANISM: 33;
    readonly ILLEGAL_SASL_STATE: 34;
    readonly UNSUPPORTED_VERSION: 35;
    readonly NOT_CONTROLLER: 41;
    readonly INVALID_REQUEST: 42;
    readonly UNSUPPORTED_FOR_MESSAGE_FORMAT: 43;
    readonly POLICY_VIOLATION: 44;
    readonly OUT_OF_ORDER_SEQUENCE_NUMBER: 45;
    readonly DUPLICATE_SEQUENCE_NUMBER: 46;
    readonly INVALID_PRODUCER_EPOCH: 47;
    readonly INVALID_TXN_STATE: 48;
    readonly INVALID_PRODUCER_ID_MAPPING: 49;
    readonly INVALID_TRANSACTION_TIMEOUT: 50;
    readonly CONCURRENT_TRANSACTIONS: 51;
    readonly TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 53;
    readonly OPERATION_NOT_ATTEMPTED: 55;
    readonly KAFKA_STORAGE_ERROR: 56;
    readonly SASL_AUTHENTICATION_FAILED: 58;
    readonly UNKNOWN_PRODUCER_ID: 59;
    readonly FENCED_LEADER_EPOCH: 74;
    readonly UNKNOWN_LEADER_EPOCH: 75;
    readonly UNSUPPORTED_COMPRESSION_TYPE: 76;
    readonly FENCED_INSTANCE_ID: 82;
    readonly INVALID_RECORD: 87;
    readonly THROTTLING_QUOTA_EXCEEDED: 89;
    readonly PRODUCER_FENCED: 90;
    readonly UNKNOWN_TOPIC_ID: 100;
    readonly INCONSISTENT_TOPIC_ID: 103;
    readonly TRANSACTION_ABORTABLE: 120;
};
export declare type ProtocolErrorName = keyof typeof protocolErrorCodes;
export declare function protocolErrorName(code: number): string;
declare interface ProtocolErrorOptions extends ErrorOptions {
    readonly retriable?: boolean | undefined;
}
export declare interface ProtocolRequestOptions {
    readonly timeoutMs: number;
    readonly connection: string;
    readonly versions?: VersionRange | undefined;
}
export declare interface ProtocolTransport extends Transport {
    request<Q extends Fields, R extends Fields>(brokerId: number | null, api: Api<Q, R>, body: Given<ValueOf<Q>>, options: ProtocolRequestOptions): Promise<ProtocolAnswer<R>>;
}
export declare interface RetryPolicyOptions {
    readonly retryBackoffMs: number;
    readonly retryBackoffMaxMs: number;
}
export declare interface Runtime {
    monotonicMs(): number;
    wallClockMs(): number;
    schedule(delayMs: number, callback: () => void): TimerHandle;
    cancel(timer: TimerHandle): void;
    endOfTurn(callback: () => void): void;
    random(): number;
}
export declare function scheduleLastCall(runtime: Runtime, delayMs: number, callback: () => void): () => void;
export declare class SendonceError extends Error {
    readonly name: string;
    readonly code: string;
    readonly retriable: boolean;
    constructor(message: string, { code, retriable, ...options }: SendonceErrorOptions);
}
declare interface SendonceErrorOptions extends ErrorOptions {
    readonly code: string;
    readonly retriable?: boolean | undefined;
}
export declare class StartAttempts {
    #private;
    constructor(options: StartAttemptsOptions, runtime: Runtime);
    after(error: unknown): NextStartAttempt;
}
export declare interface StartAttemptsOptions {
    readonly who: string;
    readonly waitForBrokersMs: number;
    readonly backoff: RetryPolicyOptions;
}
export declare type TimerHandle = unknown;
export declare interface TopicMetadata {
    readonly topic: string;
    readonly errorCode: number;
    readonly topicId?: string | undefined;
    readonly partitions: readonly PartitionMetadata[];
}
export declare interface Transport {
    readonly limits?: readonly string[] | undefined;
    connect(signal?: AbortSignal): Promise<void>;
    close(): Promise<void>;
    metadata(topics: readonly string[], options?: MetadataOptions): Promise<ClusterMetadata>;
    initProducerId(): Promise<ProducerIdentity>;
    produce(brokerId: number, request: ProduceRequest): Promise<PartitionResult[]>;
}
export declare class TransportError extends SendonceError {
    readonly name: string;
    readonly sent: 'no' | 'maybe';
    constructor(message: string, { sent, code, retriable, ...options }: TransportErrorOptions);
}
declare interface TransportErrorOptions extends ErrorOptions {
    readonly sent: 'no' | 'maybe';
    readonly code?: string | undefined;
    readonly retriable?: boolean | undefined;
}
export { }
