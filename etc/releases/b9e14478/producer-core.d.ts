import type { Acks } from './kafka-protocol.transport.js';
import { AnyErrorCode } from './kafka-protocol.common.js';
import { AnyLogger } from './kafka-protocol.common.js';
import type { BrokerMetadata } from './kafka-protocol.transport.js';
import { CompressionCodec } from './kafka-protocol.record-batch.js';
import { CompressionName } from './kafka-protocol.record-batch.js';
import { ConfigError } from './kafka-protocol.common.js';
import { ErrorCode } from './kafka-protocol.common.js';
import { LogEntry } from './kafka-protocol.common.js';
import { LogFields } from './kafka-protocol.common.js';
import { LoggedError } from './kafka-protocol.common.js';
import type { ProducerIdentity } from './kafka-protocol.transport.js';
import { ProtocolError } from './kafka-protocol.common.js';
import { ProtocolTransport } from './kafka-protocol.transport.js';
import type { RecordBytes } from './kafka-protocol.record-batch.js';
import type { RecordHeaders } from './kafka-protocol.record-batch.js';
import { Runtime } from './kafka-protocol.common.js';
import { SendonceError } from './kafka-protocol.common.js';
import { TimerHandle } from './kafka-protocol.common.js';
import { Transport } from './kafka-protocol.transport.js';
import { TransportError } from './kafka-protocol.common.js';
import { TransportErrorKind } from './kafka-protocol.common.js';
import { WarningCode } from './kafka-protocol.common.js';
export { AnyLogger }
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
    constructor(message: string, { code, ...options }: DeliveryErrorOptions);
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
    readonly deliveryStatus?: DeliveryStatus;
    readonly fate: DeliveryStatus;
    readonly attempts: number;
    readonly createdAtMs: number;
    readonly settledAtMs: number;
    readonly baseOffset: bigint;
    readonly error: Error | null;
}
export declare interface BegunTransaction extends Transaction, AsyncDisposable {
    commit(): Promise<void>;
    abort(): Promise<void>;
}
export declare type BlockedPlace = BlockedSource;
export declare interface BlockedSource {
    readonly name: string;
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly since: string;
    readonly reason: string;
}
export declare class BufferFullError extends SendonceError {
    readonly name = "BufferFullError";
    constructor(message: string, options?: ErrorOptions);
}
export declare function channelHooks(): ProducerHooks;
export declare interface CloseOptions {
    readonly timeoutMs?: number | undefined;
}
export declare function combineHooks(...all: readonly ProducerHooks[]): ProducerHooks;
export { CompressionCodec }
export { CompressionName }
export { ConfigError }
export declare interface ConsumedRecord {
    readonly topic: string;
    readonly partition: number;
    readonly offset: bigint | string;
    readonly nextOffset?: bigint | undefined;
    readonly leaderEpoch?: number | null | undefined;
}
export declare interface ConsumerGroupMetadata {
    readonly groupId: string;
    readonly memberId: string;
    readonly generationId: number;
    readonly groupInstanceId?: string | null | undefined;
    readonly offsetMetadata?: string | undefined;
}
export declare function createProducer(options: TransactionalProducerOptions, creating?: CreateProducerOptions): Promise<TransactionalProducer>;
export declare function createProducer(options: ProducerOptions, creating?: CreateProducerOptions): Promise<Producer>;
export declare interface CreateProducerOptions {
    readonly signal?: AbortSignal | undefined;
}
export declare function createProducerPool(options: ProducerPoolOptions): ProducerPool;
export declare function createTransactionPool(options: TransactionPoolOptions): Promise<TransactionPool>;
declare interface DeliveryDetails extends ErrorOptions {
    readonly code?: AnyErrorCode | undefined;
    readonly retriable?: boolean | undefined;
    readonly deliveryStatus: Exclude<DeliveryStatus, 'stored'>;
    readonly fate?: Exclude<DeliveryStatus, 'stored'> | undefined;
    readonly attempts: number;
    readonly topic: string;
    readonly partition: number;
}
export declare class DeliveryError extends SendonceError {
    readonly name: string;
    readonly deliveryStatus: Exclude<DeliveryStatus, 'stored'>;
    readonly fate: Exclude<DeliveryStatus, 'stored'>;
    readonly attempts: number;
    readonly topic: string;
    readonly partition: number;
    constructor(message: string, { code, deliveryStatus, fate, attempts, topic, partition, ...rest }: DeliveryErrorOptions);
}
declare type DeliveryErrorOptions = DeliveryDetails | (Omit<DeliveryDetails, 'deliveryStatus' | 'fate'> & {
    readonly deliveryStatus?: undefined;
    readonly fate: Exclude<DeliveryStatus, 'stored'>;
});
export declare type DeliveryStatus = 'stored' | 'not-stored' | 'unknown';
export declare class DeliveryTimeoutError extends DeliveryError {
    readonly name = "DeliveryTimeoutError";
    constructor(message: string, { code, retriable, ...options }: DeliveryErrorOptions);
}
export { ErrorCode }
export declare type Fate = DeliveryStatus;
export declare function forwarded<R extends ProducerRecord>(record: R): R;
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
export declare function lastHeader(record: Pick<ProducerRecord, 'headers'>, name: string): string | Uint8Array | undefined;
export { LogEntry }
export { LogFields }
export { LoggedError }
export declare type OnSettled = (error: Error | null, metadata: RecordMetadata | null) => void;
export declare type Partitioner = (record: ProducerRecord, partitionCount: number) => number;
export declare function partitionForKey(key: Uint8Array | string, partitionCount: number): number;
export declare abstract class Producer implements AsyncDisposable {
    abstract get state(): ProducerState;
    abstract get guarantees(): Guarantees;
    abstract send(record: ProducerRecord, options?: SendOptions): Promise<RecordMetadata>;
    abstract sendBatch(records: readonly ProducerRecord[], options?: SendOptions): Promise<RecordMetadata[]>;
    abstract enqueue(record: ProducerRecord, onSettled?: OnSettled): boolean;
    abstract ready(): Promise<void>;
    abstract partitionFor(record: ProducerRecord): number | Promise<number>;
    abstract flush(): Promise<void>;
    abstract close(options?: CloseOptions): Promise<void>;
    abstract stats(): ProducerStats;
    abstract health(): ProducerHealth;
    [Symbol.asyncDispose](): Promise<void>;
}
export declare class ProducerClosedError extends SendonceError {
    readonly name = "ProducerClosedError";
    constructor(message: string, options?: ErrorOptions);
}
export declare type ProducerEvent = 
    {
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
    readonly type: 'topic-missing';
    readonly topic: string;
}
| {
    readonly type: 'topic-recreated';
    readonly topic: string;
    readonly topicId: string;
}
| {
    readonly type: 'cluster-changed';
    readonly from: string;
    readonly to: string;
}
| {
    readonly type: 'retries-unprotected';
    readonly topic: string;
    readonly timestamp: number;
    readonly producerIdExpirationMs: number;
}
| {
    readonly type: 'leader-changed';
    readonly topic: string;
    readonly partition: number;
    readonly brokerId: number;
    readonly leaderEpoch: number;
}
| {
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
}
| {
    readonly type: 'throttled';
    readonly brokerId: number;
    readonly throttleMs: number;
}
| {
    readonly type: 'metadata-failed';
    readonly error: Error;
}
| {
    readonly type: 'outage-began';
    readonly reason: string;
}
| {
    readonly type: 'outage-ended';
    readonly durationMs: number;
}
| {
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
    constructor(message: string, { code, ...options }: DeliveryErrorOptions);
}
export declare interface ProducerHealth {
    readonly state: ProducerState;
    readonly canSend: boolean;
    readonly since: string | null;
    readonly reason: string | null;
    readonly pendingRecords: number;
    readonly blocked: readonly BlockedSource[];
    readonly throttled?: string;
}
export declare interface ProducerHooks {
    onProducerStarted?: ((producer: ProducerInfo) => void) | undefined;
    onProducerClosed?: ((producer: ProducerInfo) => void) | undefined;
    onProducerIdRequested?: ((request: ProducerIdRequest) => void) | undefined;
    onProducerIdAnswered?: ((request: ProducerIdRequest, outcome: ProducerIdOutcome) => void) | undefined;
    onRecord?: ((record: ProducerRecord, producer: ProducerInfo) => RecordWatch | undefined) | undefined;
    onRecordRefused?: ((topic: string | null, error: Error, producer: ProducerInfo) => void) | undefined;
    onPoolRefused?: ((record: ProducerRecord | null, error: Error, waitedMs: number) => void) | undefined;
    onBatchDrained?: ((batch: BatchInfo) => void) | undefined;
    onBatchSplit?: ((batch: BatchInfo, parts: readonly BatchInfo[]) => void) | undefined;
    onAttemptStarted?: ((attempt: AttemptInfo) => void) | undefined;
    onAttemptEnded?: ((attempt: AttemptInfo, outcome: AttemptOutcome) => void) | undefined;
    onBatchSettled?: ((batch: BatchInfo, outcome: BatchOutcome) => void) | undefined;
    onTransactionStarted?: ((transaction: TransactionInfo) => void) | undefined;
    onTransactionEnded?: ((transaction: TransactionInfo, end: TransactionEnd) => void) | undefined;
    onEvent?: ((event: ProducerEvent, producer: ProducerInfo) => void) | undefined;
}
export declare interface ProducerIdOutcome {
    readonly endedAtMs: number;
    readonly identity: ProducerIdentity | null;
    readonly error: Error | null;
}
export declare interface ProducerIdRequest {
    readonly producer: ProducerInfo;
    readonly reason: 'start' | 'epochs-used-up' | 'new-epoch' | 'cluster-changed';
    readonly startedAtMs: number;
}
export declare interface ProducerInfo {
    readonly clientId: string;
    readonly guarantees: Guarantees;
    stats(): ProducerStats;
    clusterId?(): string | null;
    broker?(brokerId: number): BrokerMetadata | null;
}
export declare interface ProducerLogger {
    info(message: string): void;
    warn(message: string): void;
}
export declare interface ProducerOptions {
    readonly transport: Transport;
    readonly clientId?: string | undefined;
    readonly idempotence?: boolean | undefined;
    readonly acks?: Acks | -1 | 0 | 1 | undefined;
    readonly maxInFlight?: number | undefined;
    readonly lingerMs?: number | undefined;
    readonly batchSize?: number | undefined;
    readonly maxRequestSize?: number | undefined;
    readonly bufferMemory?: number | undefined;
    readonly maxBlockMs?: number | undefined;
    readonly waitForBrokersMs?: number | undefined;
    readonly requestTimeoutMs?: number | undefined;
    readonly deliveryTimeoutMs?: number | undefined;
    readonly retryBackoffMs?: number | undefined;
    readonly retryBackoffMaxMs?: number | undefined;
    readonly metadataMaxAgeMs?: number | undefined;
    readonly producerIdExpirationMs?: number | undefined;
    readonly compression?: CompressionName | Uppercase<CompressionName> | CompressionCodec | undefined;
    readonly partitioner?: Partitioner | undefined;
    readonly idempotencyKey?: IdempotencyKeyReader | undefined;
    readonly hooks?: ProducerHooks | undefined;
    readonly logger?: ProducerLogger | AnyLogger | undefined;
    readonly runtime?: Runtime | undefined;
}
export declare interface ProducerPool extends Producer {
    start(): Promise<void>;
}
export declare interface ProducerPoolOptions {
    readonly create: () => Promise<Producer>;
    readonly hooks?: ProducerHooks | undefined;
    readonly maxBlockMs?: number | undefined;
    readonly size?: number | undefined;
    readonly runtime?: Runtime | undefined;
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
    readonly producerId: string | null;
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
    readonly responses?: Readonly<Record<ReplyRow['action'], number>>;
    readonly answers: Readonly<Record<ReplyRow['action'], number>>;
    readonly hookFailures: number;
    readonly unhandledFailures?: number;
    readonly unheardFailures: number;
    readonly pendingRecords: number;
    readonly waitingRecords: number;
    readonly bufferUsedBytes: number;
    readonly bufferLimitBytes: number;
    readonly requestsInFlight: number;
    readonly deadlines: number;
}
export { ProtocolError }
export { ProtocolTransport }
export { RecordBytes }
export { RecordHeaders }
export declare interface RecordMessage {
    readonly record: ProducerRecord;
    readonly producer: ProducerInfo;
    readonly watches: RecordWatch[];
}
export declare class RecordMetadata {
    readonly topic: string;
    readonly partition: number;
    readonly offset: bigint;
    readonly timestamp: number;
    constructor(topic: string, partition: number, offset: bigint, timestamp: number);
    toJSON(): {
        topic: string;
        partition: number;
        offset: string;
        timestamp: number;
    };
}
export declare class RecordTooLargeError extends DeliveryError {
    readonly name = "RecordTooLargeError";
    constructor(message: string, { code, ...options }: DeliveryErrorOptions);
}
export declare interface RecordWatch {
    readonly headers?: RecordHeaders | undefined;
    onDrained?: ((batch: BatchInfo) => void) | undefined;
    onSettled?: ((error: Error | null, metadata: RecordMetadata | null) => void) | undefined;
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
export { Runtime }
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
export { SendonceError }
export declare interface SendOptions {
    readonly signal?: AbortSignal | undefined;
}
export { TimerHandle }
export declare interface Transaction {
    readonly signal: AbortSignal;
    send(record: ProducerRecord, options?: SendOptions): Promise<RecordMetadata>;
    sendBatch(records: readonly ProducerRecord[], options?: SendOptions): Promise<RecordMetadata[]>;
    consumed(group: ConsumerGroupMetadata, records: readonly ConsumedRecord[]): void;
}
export declare abstract class TransactionalProducer implements AsyncDisposable {
    abstract get state(): ProducerState;
    abstract get guarantees(): Guarantees;
    abstract transaction<T>(work: (tx: Transaction) => Promise<T> | T, options?: TransactionOptions): Promise<T>;
    abstract begin(): Promise<BegunTransaction>;
    abstract send(record: never): Promise<never>;
    sendBatch(records: never): Promise<never>;
    abstract stats(): ProducerStats;
    abstract health(): ProducerHealth;
    abstract close(options?: CloseOptions): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
export declare interface TransactionalProducerOptions extends ProducerOptions {
    readonly transactionalId: string;
    readonly transactionTimeoutMs?: number | undefined;
}
export declare interface TransactionEnd {
    readonly endedAtMs: number;
    readonly outcome: TransactionOutcome;
    readonly error: Error | null;
}
export declare class TransactionError extends SendonceError {
    readonly name = "TransactionError";
    readonly outcome: TransactionOutcome;
    readonly transactionalId: string;
    constructor(message: string, { outcome, transactionalId, ...rest }: TransactionErrorOptions);
}
declare interface TransactionErrorOptions extends ErrorOptions {
    readonly code: AnyErrorCode;
    readonly retriable?: boolean | undefined;
    readonly outcome: TransactionOutcome;
    readonly transactionalId: string;
}
export declare interface TransactionInfo {
    readonly producer: ProducerInfo;
    readonly transactionalId: string;
    readonly startedAtMs: number;
}
export declare interface TransactionOptions {
    readonly background?: boolean | undefined;
}
export declare type TransactionOutcome = 'committed' | 'aborted' | 'unknown';
export declare interface TransactionPool extends AsyncDisposable {
    transaction<T>(work: (tx: Transaction) => Promise<T> | T): Promise<T>;
    health(): Readonly<Record<string, ProducerHealth>>;
    close(options?: CloseOptions): Promise<void>;
}
export declare interface TransactionPoolOptions {
    readonly transactionalIdPrefix: string;
    readonly size?: number | undefined;
    readonly create: (transactionalId: string) => Promise<TransactionalProducer>;
    readonly maxBlockMs?: number | undefined;
    readonly runtime?: Runtime | undefined;
}
export { Transport }
export { TransportError }
export { TransportErrorKind }
export { WarningCode }
export { }
