import type { Api } from './kafka-protocol.js';
import type { Fields } from './kafka-protocol.js';
import type { Given } from './kafka-protocol.js';
import { protocolErrorCodes } from './kafka-protocol.js';
import { ProtocolErrorName } from './kafka-protocol.js';
import { protocolErrorName } from './kafka-protocol.js';
import type { ValueOf } from './kafka-protocol.js';
import type { VersionRange } from './kafka-protocol.js';
export declare type Acks = 'all' | 'leader' | 'none';
export declare const afterMicrotasks: (callback: () => void) => void;
export declare type AnyLogger = {
    info(message: string): void;
    warn(message: string): void;
} | {
    log(message: string): void;
    warn(message: string): void;
} | ((entry: LogEntry) => void);
export declare function backoffMs({ retryBackoffMs, retryBackoffMaxMs }: RetryPolicyOptions, failures: number, random: number): number;
export declare interface BrokerMetadata {
    readonly brokerId: number;
    readonly host: string;
    readonly port: number;
}
export declare function checkRecord(record: ProducerRecord): void;
export declare interface ClusterMetadata {
    readonly clusterId?: string | undefined;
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
export declare function forwarded<R extends ProducerRecord>(record: R): R;
declare type IdempotencyKeyReader = (record: ProducerRecord) => string | Uint8Array | undefined;
export declare function inOneLine(text: string, maxCharacters: number): string;
export declare function isForwarded(record: Pick<ProducerRecord, 'topic'> & {
    key?: unknown;
    value?: unknown;
}): boolean;
export declare interface LogDetails extends Omit<LogFields, 'err' | 'offset'> {
    readonly offset?: bigint | number | undefined;
    readonly err?: unknown;
}
export declare interface LogEntry extends LogFields {
    readonly level: 'info' | 'warn';
    readonly message: string;
}
export declare interface LogFields {
    readonly code?: string | undefined;
    readonly clientId?: string | undefined;
    readonly groupId?: string | undefined;
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly offset?: string | undefined;
    readonly err?: LoggedError | undefined;
}
export declare interface LoggedError {
    readonly name: string;
    readonly message: string;
    readonly code?: string;
    readonly stack: string;
    readonly cause?: LoggedError;
}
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
export declare const outsideCallers: <T>(work: () => T) => T;
export declare interface PartitionMetadata {
    readonly partition: number;
    readonly errorCode: number;
    readonly leader: number;
    readonly leaderEpoch: number;
    readonly replicas?: readonly number[] | undefined;
    readonly inSyncReplicas?: readonly number[] | undefined;
    readonly offlineReplicas?: readonly number[] | undefined;
}
export declare interface PartitionResult {
    readonly topic: string;
    readonly partition: number;
    readonly errorCode: number;
    readonly errorMessage?: string | undefined;
    readonly recordErrors?: readonly {
        readonly batchIndex: number;
        readonly message?: string | undefined;
    }[] | undefined;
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
    readonly replicationTimeoutMs?: number | undefined;
    readonly mayBeThrottled?: boolean | undefined;
    readonly partitions: readonly ProducePartition[];
    readonly clusterId?: string | undefined;
    readonly transaction?: ProduceTransaction | undefined;
}
export declare interface ProducerIdentity {
    readonly producerId: bigint;
    readonly epoch: number;
}
declare interface ProducerRecord {
    readonly topic: string;
    readonly key?: RecordBytes | undefined;
    readonly value: RecordBytes;
    readonly headers?: RecordHeaders | undefined;
    readonly partition?: number | undefined;
    readonly timestamp?: number | undefined;
}
export declare interface ProduceTransaction {
    readonly transactionalId: string;
    readonly version: 1 | 2;
}
export declare type ProtocolAnswer<R extends Fields> = ProtocolResponse<R>;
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
    readonly onProgress?: (() => void) | undefined;
}
export declare interface ProtocolResponse<R extends Fields> {
    readonly version: number;
    readonly body: ValueOf<R>;
}
export declare interface ProtocolTransport extends Transport {
    request<Q extends Fields, R extends Fields>(brokerId: number | null, api: Api<Q, R>, body: Given<ValueOf<Q>>, options: ProtocolRequestOptions): Promise<ProtocolResponse<R>>;
}
declare type RecordBytes = Uint8Array | string | null;
declare type RecordHeaders = readonly (readonly [name: string, value: RecordBytes])[] | Readonly<Record<string, RecordBytes | readonly RecordBytes[]>>;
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
    readonly clusterId?: string | undefined;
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
export declare function withFixedKey(record: ProducerRecord): ProducerRecord;
export declare function withIdempotencyKey(record: ProducerRecord, read: IdempotencyKeyReader): ProducerRecord;
export declare function writeLog(logger: AnyLogger, level: LogEntry['level'], message: string, details: LogDetails): unknown;
export { }
