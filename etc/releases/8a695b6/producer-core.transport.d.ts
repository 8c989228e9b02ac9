import type { Api } from './kafka-protocol.js';
import type { Fields } from './kafka-protocol.js';
import type { Given } from './kafka-protocol.js';
import { protocolErrorCodes } from './kafka-protocol.js';
import { ProtocolErrorName } from './kafka-protocol.js';
import { protocolErrorName } from './kafka-protocol.js';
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
export declare interface CoordinatorKey {
    readonly key: string;
    readonly keyType: 0 | 1;
}
export declare function inOneLine(text: string, maxCharacters: number): string;
export declare function lookUpCoordinator(transport: ProtocolTransport, { key, keyType }: CoordinatorKey, options: ProtocolRequestOptions): Promise<{
    readonly errorCode: number;
    readonly nodeId: number;
}>;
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
export { protocolErrorCodes }
export { ProtocolErrorName }
export { protocolErrorName }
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
    readonly kind: TransportErrorKind | undefined;
    constructor(message: string, { sent, kind, code, retriable, ...options }: TransportErrorOptions);
}
export declare type TransportErrorKind = 'closed' | 'unreachable';
declare interface TransportErrorOptions extends ErrorOptions {
    readonly sent: 'no' | 'maybe';
    readonly kind?: TransportErrorKind | undefined;
    readonly code?: string | undefined;
    readonly retriable?: boolean | undefined;
}
export { }
