declare type Acks = 'all' | 'leader' | 'none';
export declare interface AttemptInfo {
    readonly batch: BatchInfo;
    readonly number: number;
    readonly brokerId: number;
    readonly startedAtMs: number;
}
export declare interface AttemptOutcome {
    readonly endedAtMs: number;
    readonly action: string;
    readonly effect: 'none' | 'maybe' | 'stored';
    readonly errorCode: number | null;
    readonly errorName: string | null;
    readonly isOldest: boolean;
    readonly baseOffset: bigint;
    readonly error: Error | null;
}
export declare class AuthorizationError extends DeliveryError {
    readonly name = "AuthorizationError";
    constructor(message: string, options: DeliveryErrorOptions);
}
declare interface BatchAcknowledgement {
    readonly topic: string;
    readonly partition: number;
    readonly baseOffset: bigint;
    readonly logAppendTimeMs: number;
}
export declare interface BatchInfo {
    readonly producer: ProducerInfo;
    readonly topic: string;
    readonly partition: number;
    readonly recordCount: number;
    readonly sizeBytes: number;
    readonly createdAtMs: number;
    readonly producerId: bigint;
    readonly epoch: number;
    readonly baseSequence: number;
}
export declare interface BatchOutcome {
    readonly fate: Fate;
    readonly attempts: number;
    readonly createdAtMs: number;
    readonly settledAtMs: number;
    readonly baseOffset: bigint;
    readonly error: Error | null;
}
declare interface BrokerMetadata {
    readonly brokerId: number;
    readonly host: string;
    readonly port: number;
}
export declare class BufferFullError extends SendonceError {
    readonly name = "BufferFullError";
    constructor(message: string, options?: ErrorOptions);
}
export declare function channelHooks(): ProducerHooks;
export declare interface CloseOptions {
    readonly timeoutMs?: number;
}
declare interface ClusterMetadata {
    readonly brokers: readonly BrokerMetadata[];
    readonly topics: readonly TopicMetadata[];
}
declare const codecIds: {
    readonly none: 0;
    readonly gzip: 1;
    readonly snappy: 2;
    readonly lz4: 3;
    readonly zstd: 4;
};
export declare function combineHooks(...all: readonly ProducerHooks[]): ProducerHooks;
export declare interface CompressionCodec {
    readonly name: string;
    readonly id: 1 | 2 | 3 | 4;
    compress(bytes: Uint8Array): Uint8Array | Promise<Uint8Array>;
    decompress(bytes: Uint8Array, maxBytes: number): Uint8Array;
}
export declare type CompressionName = keyof typeof codecIds;
export declare class ConfigError extends SendonceError {
    readonly name = "ConfigError";
    readonly fields: readonly string[];
    constructor(message: string, fields: readonly string[], options?: ErrorOptions);
}
export declare function createProducer(options: ProducerOptions, creating?: CreateProducerOptions): Promise<Producer>;
export declare interface CreateProducerOptions {
    readonly signal?: AbortSignal;
}
export declare function createProducerPool(options: ProducerPoolOptions): ProducerPool;
export declare class DeliveryError extends SendonceError {
    readonly name: string;
    readonly fate: Exclude<Fate, 'stored'>;
    readonly attempts: number;
    readonly topic: string;
    readonly partition: number;
    constructor(message: string, { code, fate, attempts, topic, partition, ...rest }: DeliveryErrorOptions);
}
declare interface DeliveryErrorOptions extends ErrorOptions {
    readonly code?: string;
    readonly retriable?: boolean;
    readonly fate: Exclude<Fate, 'stored'>;
    readonly attempts: number;
    readonly topic: string;
    readonly partition: number;
}
export declare class DeliveryTimeoutError extends DeliveryError {
    readonly name = "DeliveryTimeoutError";
    constructor(message: string, options: DeliveryErrorOptions);
}
export declare type Fate = 'stored' | 'not-stored' | 'unknown';
export declare interface Guarantees {
    readonly idempotence: boolean;
    readonly acks: string;
    readonly maxInFlight: number;
    readonly deliveryTimeoutMs: number;
    readonly exactlyOncePerSession: boolean;
    readonly ordered: boolean;
    readonly promises: readonly string[];
    readonly limits: readonly string[];
}
export declare type IdempotencyKeyReader = (record: ProducerRecord) => string | Uint8Array | undefined;
declare const inspect: unique symbol;
export declare type OnSettled = (error: Error | null, metadata: RecordMetadata | null) => void;
export declare type Partitioner = (record: ProducerRecord, partitionCount: number) => number;
declare interface PartitionMetadata {
    readonly partition: number;
    readonly errorCode: number;
    readonly leader: number;
    readonly leaderEpoch: number;
}
declare interface PartitionResult {
    readonly topic: string;
    readonly partition: number;
    readonly errorCode: number;
    readonly errorMessage?: string;
    readonly baseOffset: bigint;
    readonly logAppendTimeMs: number;
    readonly logStartOffset: bigint;
    readonly currentLeader?: {
        readonly brokerId: number;
        readonly leaderEpoch: number;
    };
}
declare interface ProducePartition {
    readonly topic: string;
    readonly topicId?: string | undefined;
    readonly partition: number;
    readonly batch: Uint8Array;
}
export declare class Producer implements AsyncDisposable {
    #private;
    readonly guarantees: Guarantees;
    get state(): ProducerState;
    send(record: ProducerRecord, options?: SendOptions): Promise<RecordMetadata>;
    sendBatch(records: readonly ProducerRecord[], options?: SendOptions): Promise<RecordMetadata[]>;
    enqueue(record: ProducerRecord, onSettled?: OnSettled): boolean;
    ready(): Promise<void>;
    partitionFor(record: ProducerRecord): number | Promise<number>;
    flush(): Promise<void>;
    close(options?: CloseOptions): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
    stats(): ProducerStats;
}
export declare class ProducerClosedError extends SendonceError {
    readonly name = "ProducerClosedError";
    constructor(message: string, options?: ErrorOptions);
}
declare interface ProduceRequest {
    readonly acks: Acks;
    readonly timeoutMs: number;
    readonly partitions: readonly ProducePartition[];
}
export declare type ProducerEvent = {
    readonly type: 'epoch-bumped';
    readonly topic: string;
    readonly partition: number;
    readonly producerId: bigint;
    readonly epoch: number;
    readonly trigger: string;
    readonly renumbered: number;
}
| {
    readonly type: 'resolving';
    readonly topic: string;
    readonly partition: number;
    readonly trigger: string;
}
| {
    readonly type: 'data-loss-suspected';
    readonly topic: string;
    readonly partition: number;
    readonly trigger: string;
}
| {
    readonly type: 'topic-recreated';
    readonly topic: string;
    readonly topicId: string;
}
| {
    readonly type: 'retries-unprotected';
    readonly topic: string;
    readonly timestamp: number;
    readonly producerIdExpirationMs: number;
} | {
    readonly type: 'leader-changed';
    readonly topic: string;
    readonly partition: number;
    readonly brokerId: number;
    readonly leaderEpoch: number;
} | {
    readonly type: 'batch-split';
    readonly topic: string;
    readonly partition: number;
    readonly recordCount: number;
}
| {
    readonly type: 'unheard-failures';
    readonly topic: string;
    readonly partition: number;
    readonly records: number;
    readonly error: Error;
} | {
    readonly type: 'metadata-failed';
    readonly error: Error;
} | {
    readonly type: 'fatal';
    readonly error: Error;
}
| {
    readonly type: 'producer-churn';
    readonly producersCreated: number;
    readonly withinMs: number;
};
export declare class ProducerFencedError extends DeliveryError {
    readonly name = "ProducerFencedError";
    constructor(message: string, options: DeliveryErrorOptions);
}
export declare interface ProducerHooks {
    onProducerStarted?(producer: ProducerInfo): void;
    onProducerClosed?(producer: ProducerInfo): void;
    onProducerIdRequested?(request: ProducerIdRequest): void;
    onProducerIdAnswered?(request: ProducerIdRequest, outcome: ProducerIdOutcome): void;
    onRecord?(record: ProducerRecord, producer: ProducerInfo): RecordWatch | undefined;
    onRecordRefused?(topic: string | null, error: Error, producer: ProducerInfo): void;
    onBatchDrained?(batch: BatchInfo): void;
    onBatchSplit?(batch: BatchInfo, parts: readonly BatchInfo[]): void;
    onAttemptStarted?(attempt: AttemptInfo): void;
    onAttemptEnded?(attempt: AttemptInfo, outcome: AttemptOutcome): void;
    onBatchSettled?(batch: BatchInfo, outcome: BatchOutcome): void;
    onEvent?(event: ProducerEvent, producer: ProducerInfo): void;
}
declare interface ProducerIdentity {
    readonly producerId: bigint;
    readonly epoch: number;
}
export declare interface ProducerIdOutcome {
    readonly endedAtMs: number;
    readonly identity: ProducerIdentity | null;
    readonly error: Error | null;
}
export declare interface ProducerIdRequest {
    readonly producer: ProducerInfo;
    readonly reason: 'start' | 'epochs-used-up';
    readonly startedAtMs: number;
}
export declare interface ProducerInfo {
    readonly clientId: string;
    readonly guarantees: Guarantees;
    stats(): ProducerStats;
}
export declare interface ProducerLogger {
    info(message: string): void;
    warn(message: string): void;
}
export declare interface ProducerOptions {
    readonly transport: Transport;
    readonly clientId?: string;
    readonly idempotence?: boolean;
    readonly acks?: Acks;
    readonly maxInFlight?: number;
    readonly lingerMs?: number;
    readonly batchSize?: number;
    readonly maxRequestSize?: number;
    readonly bufferMemory?: number;
    readonly maxBlockMs?: number;
    readonly requestTimeoutMs?: number;
    readonly deliveryTimeoutMs?: number;
    readonly retryBackoffMs?: number;
    readonly retryBackoffMaxMs?: number;
    readonly metadataMaxAgeMs?: number;
    readonly producerIdExpirationMs?: number;
    readonly compression?: CompressionName | CompressionCodec;
    readonly partitioner?: Partitioner;
    readonly idempotencyKey?: IdempotencyKeyReader;
    readonly hooks?: ProducerHooks;
    readonly logger?: ProducerLogger;
    readonly runtime?: Runtime;
}
export declare interface ProducerPool extends AsyncDisposable {
    send(record: ProducerRecord, options?: SendOptions): Promise<RecordMetadata>;
    start(): Promise<void>;
    flush(): Promise<void>;
    close(options?: CloseOptions): Promise<void>;
    stats(): ProducerStats[];
}
export declare interface ProducerPoolOptions {
    readonly create: () => Promise<Producer>;
    readonly size?: number;
    readonly maxBlockMs?: number;
    readonly runtime?: Runtime;
}
export declare interface ProducerRecord {
    readonly topic: string;
    readonly key?: RecordBytes | undefined;
    readonly value: RecordBytes;
    readonly headers?: RecordHeaders | undefined;
    readonly partition?: number | undefined;
    readonly timestamp?: number | undefined;
}
export declare type ProducerState = 'initializing' | 'ready' | 'closing' | 'closed' | 'fenced';
export declare interface ProducerStats {
    readonly state: ProducerState;
    readonly producerId: bigint;
    readonly recordsAcknowledged: number;
    readonly recordsRefused: number;
    readonly recordsNotStored: number;
    readonly recordsUnknown: number;
    readonly requests: number;
    readonly attempts: number;
    readonly retries: number;
    readonly attemptsLost: number;
    readonly splits: number;
    readonly resolutions: number;
    readonly epochBumps: number;
    readonly dataLossSuspected: number;
    readonly answers: Readonly<Record<ReplyRow['action'], number>>;
    readonly hookFailures: number;
    readonly unheardFailures: number;
    readonly pendingRecords: number;
    readonly waitingRecords: number;
    readonly bufferUsedBytes: number;
    readonly bufferLimitBytes: number;
    readonly requestsInFlight: number;
    readonly deadlines: number;
}
export declare class ProtocolError extends SendonceError {
    readonly name = "ProtocolError";
    readonly errorCode: number;
    readonly errorName: string;
    constructor(message: string, errorCode: number, options?: ProtocolErrorOptions);
}
declare interface ProtocolErrorOptions extends ErrorOptions {
    readonly retriable?: boolean;
}
export declare type RecordBytes = Uint8Array | string | null;
export declare type RecordHeaders = readonly (readonly [name: string, value: RecordBytes])[] | Readonly<Record<string, RecordBytes | readonly RecordBytes[]>>;
export declare interface RecordMessage {
    readonly record: ProducerRecord;
    readonly producer: ProducerInfo;
    readonly watches: RecordWatch[];
}
export declare class RecordMetadata {
    #private;
    constructor(batch: BatchAcknowledgement, index: number, timestamp: number);
    get topic(): string;
    get partition(): number;
    get offset(): bigint;
    get timestamp(): number;
    toJSON(): {
        topic: string;
        partition: number;
        offset: string;
        timestamp: number;
    };
    [inspect](): {
        topic: string;
        partition: number;
        offset: bigint;
        timestamp: number;
    };
}
export declare class RecordTooLargeError extends DeliveryError {
    readonly name = "RecordTooLargeError";
    constructor(message: string, options: DeliveryErrorOptions);
}
export declare interface RecordWatch {
    readonly headers?: RecordHeaders | undefined;
    onDrained?(batch: BatchInfo): void;
    onSettled?(error: Error | null, metadata: RecordMetadata | null): void;
}
declare interface ReplyRow {
    readonly action: 'stored'
    | 'duplicate'
    | 'retry'
    | 'refresh-and-retry'
    | 'unknown-topic'
    | 'out-of-order'
    | 'unknown-producer'
    | 'split'
    | 'fenced'
    | 'unauthorized'
    | 'refused';
    readonly effect: 'none' | 'maybe' | 'stored';
}
export declare interface Runtime {
    monotonicMs(): number;
    wallClockMs(): number;
    schedule(delayMs: number, callback: () => void): TimerHandle;
    cancel(timer: TimerHandle): void;
    endOfTurn(callback: () => void): void;
    random(): number;
}
export declare class SendBatchError extends SendonceError {
    readonly name = "SendBatchError";
    readonly results: readonly SendBatchResult[];
    constructor(message: string, results: readonly SendBatchResult[], options?: ErrorOptions);
}
export declare type SendBatchResult = {
    readonly metadata: RecordMetadata;
    readonly error: null;
} | {
    readonly metadata: null;
    readonly error: Error;
};
export declare class SendonceError extends Error {
    readonly name: string;
    readonly code: string;
    readonly retriable: boolean;
    constructor(message: string, { code, retriable, ...options }: SendonceErrorOptions);
}
declare interface SendonceErrorOptions extends ErrorOptions {
    readonly code: string;
    readonly retriable?: boolean;
}
export declare interface SendOptions {
    readonly signal?: AbortSignal;
}
export declare type TimerHandle = unknown;
declare interface TopicMetadata {
    readonly topic: string;
    readonly errorCode: number;
    readonly topicId?: string;
    readonly partitions: readonly PartitionMetadata[];
}
declare interface Transport {
    connect(signal?: AbortSignal): Promise<void>;
    close(): Promise<void>;
    metadata(topics: readonly string[]): Promise<ClusterMetadata>;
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
    readonly code?: string;
    readonly retriable?: boolean;
}
export { }
