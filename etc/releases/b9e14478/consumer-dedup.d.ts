import { AnyWarningCode } from './kafka-protocol.common.js';
import { DedupConfigError } from './postgres.js';
import { DedupError } from './postgres.js';
import { DedupErrorOptions } from './postgres.js';
import { ErrorCode } from './kafka-protocol.common.js';
import { InProgressError } from './postgres.js';
import { LeaseLostError } from './postgres.js';
import { LoggedError } from './kafka-protocol.common.js';
import { StoreSetupError } from './postgres.js';
import { StoreUnavailableError } from './postgres.js';
import { WarningCode } from './kafka-protocol.common.js';
export declare interface Announcement {
    readonly entry: string;
    readonly atMs: number;
}
export declare type BatchContextOf<S extends DedupStore> = S extends TransactionStore<infer Client> ? TransactionContext<Client> : LeaseBatchContext;
export declare type BatchHandler<M, Context, R> = ((fresh: readonly M[], context: Context) => readonly R[] | Promise<readonly R[]>) | ((fresh: readonly M[], context: Context) => void);
export declare interface BatchMarks {
    markDone(message: ConsumedMessage, result?: unknown): Promise<void>;
}
export declare interface BatchOptions {
    readonly isolate?: Isolation | undefined;
    readonly at?: TopicPartition | undefined;
}
export declare interface BatchRepeatedEvent {
    readonly namespace: string;
    readonly keys: readonly Buffer[];
    readonly error: unknown;
}
export declare interface CheckpointResult {
    readonly isStored: boolean;
    readonly lostFrom: bigint | null;
}
export declare interface ClaimRequest {
    readonly key: Buffer;
    readonly fingerprint: Buffer | null;
    readonly source: MessageSource;
    readonly note: string | null;
}
export declare interface ClaimsForgottenEvent {
    readonly namespace: string;
    readonly keys: readonly Buffer[];
}
export declare interface CommitCount {
    readonly series: number;
    readonly count: number;
}
export declare type Committable<R = unknown> = Processed<R> | Duplicate;
export declare function committable<R>(outcome: Outcome<R>): Committable<R>;
export declare interface CommittedKey {
    readonly key: Buffer;
    readonly processedAtMs: number;
}
export declare interface ConcurrentCheckpoint {
    store(offset: NextOffset | null, mayReplace: (stored: StoredOffset | null) => boolean): Promise<CheckpointResult>;
    restart(offset: bigint): void;
    startCounting?(partition: Pick<StoredOffset, 'topic' | 'partition' | 'topicId'>, previous: CommitCount | null, mayReplace: (stored: StoredOffset | null) => boolean): Promise<boolean>;
    readonly commitCount?: CommitCount | null;
}
export declare interface Conflict {
    readonly status: 'conflict';
    readonly key: Buffer;
    readonly first: FirstRun;
    readonly error: ConflictError;
}
export declare class ConflictError extends DedupError {
    readonly name = "ConflictError";
    constructor(message: string, options?: ErrorOptions);
}
export declare interface ConsumedMessage {
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly offset?: string | number | bigint | undefined;
    readonly key?: Uint8Array | string | null | undefined;
    readonly value?: Uint8Array | string | null | undefined;
    readonly decodedValue?: unknown;
    readonly headers?: MessageHeaders | null | undefined;
    readonly timestamp?: unknown;
}
export declare type ContextOf<S extends DedupStore> = S extends TransactionStore<infer Client> ? TransactionContext<Client> : LeaseContext;
export declare function createDeduplicator<S extends DedupStore, M extends ConsumedMessage = ConsumedMessage>(options: DeduplicatorOptions<S, M>): Deduplicator<S, M>;
export { DedupConfigError }
export { DedupError }
export { DedupErrorOptions }
export declare interface DedupHooks {
    onMessage?: ((message: ConsumedMessage, source: MessageSource) => MessageWatch | undefined) | undefined;
    onOutcome?: ((event: OutcomeEvent) => void) | undefined;
    onStoreOperation?: ((event: StoreOperationEvent) => void) | undefined;
    onLeaseTakeover?: ((event: LeaseTakeoverEvent) => void) | undefined;
    onLeaseLost?: ((event: LeaseLostEvent) => void) | undefined;
    onClaimsForgotten?: ((event: ClaimsForgottenEvent) => void) | undefined;
    onBatchRepeated?: ((event: BatchRepeatedEvent) => void) | undefined;
    onTransactionRetry?: ((event: TransactionRetryEvent) => void) | undefined;
    onPartitionBlocked?: ((event: PartitionBlockedEvent) => void) | undefined;
    aroundUpkeep?: ((start: () => void) => void) | undefined;
    aroundSharedRequest?: ((start: () => void) => void) | undefined;
}
export declare interface Deduplicator<S extends DedupStore, M extends ConsumedMessage = ConsumedMessage> {
    process<T extends M, R>(message: T, handler: Handler<T, ContextOf<S>, R>, at?: TopicPartition): Promise<Outcome<R>>;
    processBatch<T extends M, R>(messages: readonly T[], handler: BatchHandler<T, BatchContextOf<S> & BatchMarks, R>, options?: BatchOptions): Promise<Outcome<R | undefined>[]>;
    shareTransaction?<T extends M>(messages: readonly T[], at: TopicPartition, work: (shared: SharedTransaction<T, ContextOf<S>>) => Promise<void>): Promise<readonly Outcome[]>;
    eachMessage<T extends M, R>(handler: Handler<T, ContextOf<S>, R>, options?: EachMessageOptions<T>): EachMessage<T>;
    eachBatch<T extends M, R>(handler: BatchHandler<T, BatchContextOf<S> & BatchMarks, R>, options?: EachBatchOptions<T>): EachBatch<T>;
    ready(): Promise<void>;
    readonly commitsOffsets: boolean;
    readonly checksOffsets?: boolean | undefined;
    readonly namespace?: string | undefined;
    offsets(topics: readonly (string | TopicWithId)[]): Promise<readonly StoredOffset[]>;
    createCheckpoint?(isSuperseded: (stored: StoredOffset) => boolean): OffsetCheckpoint;
    createConcurrentCheckpoint?(): ConcurrentCheckpoint;
    watchGroup?(groupId: string, topics: readonly string[]): GroupWatch | null;
    releaseNext?(partition: Pick<TopicPartition, 'topic' | 'partition'>): Promise<void>;
    maintain(): Promise<MaintenanceStep>;
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
export declare interface DeduplicatorOptions<S extends DedupStore, M extends ConsumedMessage = ConsumedMessage> {
    readonly store: S;
    readonly namespace: string;
    readonly key?: KeySource<M> | undefined;
    readonly scope?: 'topic' | 'namespace' | undefined;
    readonly tenant?: KeySource<M> | undefined;
    readonly originalTopics?: Readonly<Record<string, OriginalTopic>> | undefined;
    readonly legacyKeys?: boolean | 'auto' | undefined;
    readonly fingerprint?: FingerprintSource<M> | undefined;
    readonly retentionMs?: number | undefined;
    readonly onMissingKey?: 'fail' | 'use-position' | undefined;
    readonly onInProgress?: 'wait' | 'report' | undefined;
    readonly waitMs?: number | undefined;
    readonly keepResult?: boolean | undefined;
    readonly storeTimeoutMs?: number | undefined;
    readonly leaseMs?: number | undefined;
    readonly commitOffsets?: boolean | undefined;
    readonly allowSharedNamespace?: boolean | undefined;
    readonly hooks?: DedupHooks | undefined;
    readonly logger?: DedupLogger | ((entry: DedupLogEntry) => void) | undefined;
}
export declare interface DedupLogEntry {
    readonly level: 'warn';
    readonly message: string;
    readonly code: AnyWarningCode;
    readonly namespace?: string | undefined;
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly offset?: string | undefined;
    readonly err?: LoggedError | undefined;
}
export declare interface DedupLogger {
    warn(message: string): void;
}
export declare type DedupStore<Client = unknown> = LeaseStore | TransactionStore<Client>;
export declare interface DedupTransaction<Client> {
    readonly client: Client;
    readonly startedAtMs: number;
    readonly attempt: number;
    readonly expiry?: Promise<never> | null;
    readonly maxTransactionMs?: number | null;
    claim(requests: readonly ClaimRequest[]): Promise<readonly ('fresh' | StoredRecord)[]>;
    endHandler?(isShared?: boolean): Promise<void>;
    readonly changesSettings?: boolean;
    watchPool?<T>(onUse: () => Error | null, handler: () => T): T;
    forget(keys: readonly Buffer[]): Promise<void>;
    keepResults(results: readonly {
        readonly key: Buffer;
        readonly result: string;
    }[]): Promise<void>;
    storeOffsets(offsets: readonly NextOffset[], mayDefer?: boolean): Promise<void>;
    keepNotes?(notes: readonly {
        readonly key: Buffer;
        readonly note: string;
    }[]): Promise<void>;
    expectNext?(request: ClaimRequest, previous?: CommittedKey): void;
    readonly findsKeys?: boolean | undefined;
    expectKey?(key: CommittedKey): void;
    readonly hasExpectedKey?: boolean | undefined;
    readOffset?(topic: string, partition: number): Promise<bigint>;
    savepoint<T>(work: () => Promise<T>): Promise<T>;
    wantsRetry(error: unknown): boolean;
    outageBehind?(error: unknown): Error | null;
}
export declare interface DoneAnswer {
    readonly state: 'done';
    readonly record: StoredRecord;
}
export declare interface Duplicate {
    readonly status: 'duplicate';
    readonly key: Buffer;
    readonly first: FirstRun;
}
export declare type EachBatch<M> = (payload: EachBatchPayload<M>) => Promise<void>;
export declare interface EachBatchOptions<M> extends EachMessageOptions<M> {
    readonly isolate?: Isolation | undefined;
    readonly maxMessages?: number | undefined;
}
export declare interface EachBatchPayload<M> extends Pick<EachMessagePayload<M>, 'pause'> {
    readonly batch: TopicPartition & {
        readonly messages: readonly M[];
    };
    resolveOffset(offset: string): void;
    heartbeat(): Promise<void>;
}
export declare type EachMessage<M> = (payload: EachMessagePayload<M>) => Promise<void>;
export declare interface EachMessageOptions<M> {
    onUncommittable?: ((outcome: Uncommittable, message: M, at: TopicPartition) => Verdict | Promise<Verdict>) | undefined;
    seek?: ((position: {
        topic: string;
        partition: number;
        offset: string;
    }) => unknown) | undefined;
    groupId?: string | undefined;
}
export declare interface EachMessagePayload<M> extends TopicPartition {
    readonly message: M;
    heartbeat?(): Promise<void>;
    pause?(): () => void;
}
export { ErrorCode }
export declare interface Failed {
    readonly status: 'failed';
    readonly key: Buffer | null;
    readonly reason: FailureReason;
    readonly error: unknown;
}
export declare type FailureReason = 'handler' | 'message' | 'config' | 'store' | 'lease-lost';
export declare type FingerprintSource<M extends ConsumedMessage = ConsumedMessage> = 'value' | false | ((message: M) => Uint8Array | string);
export declare interface FirstRun {
    readonly processedAt: Date;
    readonly source: MessageSource;
    readonly note: string | null;
    readonly result: unknown;
}
export declare interface GroupWatch {
    check(topics: readonly string[]): Promise<Error | null>;
    checkProcess(): Error | null;
    close(): void;
}
export declare type Handler<M, Context, R> = (message: M, context: Context) => R | Promise<R>;
export declare type HeaderValue = Uint8Array | string | null | undefined;
export declare function headerValues(headers: MessageHeaders | null | undefined, name: string): HeaderValue[];
export declare interface HeldAnswer {
    readonly state: 'held';
    readonly remainingMs: number;
}
export declare const IDEMPOTENCY_KEY_HEADER = "idempotency-key";
export declare const idempotencyKeyHeader = "idempotency-key";
export declare interface InProgress {
    readonly status: 'in-progress';
    readonly key: Buffer;
    readonly error: InProgressError;
}
export { InProgressError }
export declare function isCommittable<R>(outcome: Outcome<R>): outcome is Committable<R>;
export declare type Isolation = 'batch' | 'message';
export declare function isUnprocessable(outcome: Outcome): outcome is Conflict | Failed;
export declare class KeyError extends DedupError {
    readonly name = "KeyError";
    constructor(message: string, code: 'MISSING_KEY' | 'UNUSABLE_KEY', options?: ErrorOptions);
}
export declare type KeyPart<M extends ConsumedMessage = ConsumedMessage> = {
    readonly header: string;
} | {
    readonly jsonPointer: string;
} | 'record-key' | ((message: M) => KeyValue | null | undefined);
export declare type KeySource<M extends ConsumedMessage = ConsumedMessage> = KeyPart<M> | readonly KeyPart<M>[];
export declare type KeyValue = string | Uint8Array | number | bigint;
export declare interface Lease {
    readonly key: Buffer;
    readonly fence: number;
    readonly handle?: unknown;
}
export declare interface LeaseBatchContext {
    readonly fences: readonly number[];
    readonly attempts: readonly number[];
    readonly signal: AbortSignal;
}
export declare interface LeaseContext {
    readonly fence: number;
    readonly attempt: number;
    readonly signal: AbortSignal;
}
export declare interface LeasedAnswer {
    readonly state: 'leased';
    readonly fence: number;
    readonly attempt: number;
    readonly claimedAtMs: number;
    readonly takeover: boolean;
    readonly handle?: unknown;
}
export { LeaseLostError }
export declare interface LeaseLostEvent {
    readonly namespace: string;
    readonly keys: readonly Buffer[];
}
export declare interface LeaseStore {
    readonly kind: 'lease';
    readonly name: string;
    open(): Promise<void>;
    ping?(): Promise<void>;
    warnThrough?(warner: StoreWarner): void;
    shareThrough?(wrap: RequestWrapper): void;
    findLegacyKeys?(query: LegacyKeysQuery): Promise<LegacyKeysAnswer>;
    announce?(namespace: string, entry: string, keepMs: number): Promise<readonly Announcement[]>;
    claim(namespace: string, requests: readonly ClaimRequest[], times: {
        readonly leaseMs: number;
        readonly retentionMs: number;
    }): Promise<readonly (DoneAnswer | LeasedAnswer | HeldAnswer)[]>;
    renew(namespace: string, leases: readonly Lease[], leaseMs: number): Promise<readonly boolean[]>;
    complete(namespace: string, leases: readonly (Lease & {
        readonly result: string | null;
    })[], retentionMs: number): Promise<readonly boolean[]>;
    release(namespace: string, leases: readonly Lease[]): Promise<readonly boolean[]>;
    releaseUnused?(namespace: string, lease: Lease): Promise<void>;
    replaceNote?(namespace: string, lease: Lease, request: ClaimRequest): Promise<void>;
}
export declare interface LeaseTakeoverEvent {
    readonly namespace: string;
    readonly key: Buffer;
    readonly fence: number;
    readonly attempt: number;
}
export declare interface LegacyKeysAnswer {
    readonly keys: 'present' | 'absent' | 'undecided';
    readonly warnings?: readonly string[] | undefined;
}
export declare interface LegacyKeysQuery {
    readonly namespace: string;
    readonly retentionMs: number;
    readonly scopedKey: string | null;
    readonly isUnscoped?: boolean;
    readonly decide: boolean;
    readonly signal: AbortSignal;
}
export { LoggedError }
export declare interface LogPosition {
    readonly topic: string;
    readonly partition: number;
    readonly offset: bigint;
    readonly topicId?: string | undefined;
}
export declare type MaintenanceStep = 'none' | 'cleared' | 'overlap-begun' | 'advanced' | 'busy';
export declare const MAX_BATCH_MESSAGES = 10000;
export declare const MAX_PLAIN_KEY_BYTES = 200;
export declare const maxBatchMessages = 10000;
export declare const maxPlainKeyBytes = 200;
export declare function memoryStore(options?: MemoryStoreOptions): LeaseStore;
export declare interface MemoryStoreOptions {
    readonly clock?: (() => number) | undefined;
    readonly maxKeys?: number | undefined;
}
export declare type MessageHeaders = Readonly<Record<string, HeaderValue | readonly HeaderValue[]>> | ReadonlyMap<string | Uint8Array, HeaderValue | readonly HeaderValue[]> | readonly (readonly [name: string | Uint8Array, value: HeaderValue])[] | readonly Readonly<Record<string, HeaderValue>>[];
export declare interface MessageSource {
    readonly topic: string | null;
    readonly partition: number | null;
    readonly offset: bigint | null;
}
export declare interface MessageWatch {
    readonly note?: string | undefined;
    run?(work: () => void): void;
    onOutcome?: ((event: OutcomeEvent) => void) | undefined;
}
export declare interface NextOffset extends StoredOffset {
    readonly processedFrom: bigint | null;
    readonly expectedOffset?: bigint | undefined;
}
export declare interface OffsetCheckpoint {
    store(): Promise<void>;
    interrupt(): void;
}
export declare interface OffsetGap {
    readonly topic: string;
    readonly partition: number;
    readonly expected: bigint;
    readonly stored: bigint | null;
}
export declare type OriginalTopic = string | {
    readonly header: string;
};
export declare type Outcome<R = unknown> = Processed<R> | Duplicate | Conflict | InProgress | Failed;
export declare interface OutcomeEvent {
    readonly namespace: string;
    readonly store: string;
    readonly source: MessageSource;
    readonly status: Outcome['status'];
    readonly key: Buffer | null;
    readonly reason: FailureReason | null;
    readonly error: unknown;
    readonly first: FirstRun | null;
    readonly durationMs: number;
}
export declare class PartitionBlockedError extends DedupError {
    readonly name = "PartitionBlockedError";
    constructor(message: string, options?: ErrorOptions);
}
export declare interface PartitionBlockedEvent {
    readonly namespace: string;
    readonly source: MessageSource;
    readonly status: Uncommittable['status'];
    readonly error: unknown;
    readonly deliveries: number;
    readonly retryInMs: number;
}
export declare interface Processed<R = unknown> {
    readonly status: 'processed';
    readonly key: Buffer;
    readonly result: R;
    readonly attempt: number;
}
export declare type RequestWrapper = <T>(request: () => T) => T;
export declare class ResultError extends DedupError {
    readonly name = "ResultError";
    constructor(message: string, options?: ErrorOptions);
}
export declare interface SharedCall {
    readonly hasFailed: boolean;
    finish(at: TopicPartition | null): Promise<Outcome>;
}
export declare interface SharedTransaction<M, Context> {
    readonly count: number;
    readonly hazard?: SharingHazard | null;
    run(handler: Handler<M, Context, unknown>): Promise<SharedCall>;
}
export declare type SharingHazard = 'pool' | 'settings' | 'blocked' | 'deadlock' | 'call';
export declare class StoreBehindError extends DedupError implements OffsetGap {
    readonly name = "StoreBehindError";
    readonly topic: string;
    readonly partition: number;
    readonly expected: bigint;
    readonly stored: bigint | null;
    constructor({ topic, partition, expected, stored }: OffsetGap);
}
export declare interface StoredOffset {
    readonly topic: string;
    readonly topicId: string | null;
    readonly partition: number;
    readonly nextOffset: bigint;
    readonly reader: string | null;
}
export declare interface StoredRecord {
    readonly processedAtMs: number;
    readonly source: MessageSource;
    readonly fingerprint: Buffer | null;
    readonly note: string | null;
    readonly result: string | null;
}
export declare type StoreOperation = 'claim' | 'renew' | 'complete' | 'release' | 'transaction' | 'maintain';
export declare interface StoreOperationEvent {
    readonly namespace: string;
    readonly store: string;
    readonly operation: StoreOperation;
    readonly keys: number;
    readonly durationMs: number;
    readonly error: unknown;
}
export { StoreSetupError }
export { StoreUnavailableError }
export declare type StoreWarner = (code: AnyWarningCode, message: string) => void;
export declare interface TopicPartition {
    readonly topic: string;
    readonly partition: number;
    readonly topicId?: string | undefined;
    readonly reader?: string | undefined;
    readonly expectedOffset?: bigint | undefined;
    readonly originalTopic?: OriginalTopic | undefined;
    originalPosition?(message: ConsumedMessage): LogPosition | null;
    readonly next?: ConsumedMessage | undefined;
    readonly isNextDue?: (() => boolean) | undefined;
    readonly pass?: object | undefined;
    readonly isCopied?: boolean | undefined;
    readonly assignment?: object | undefined;
    readonly checkpoint?: OffsetCheckpoint | undefined;
    readonly concurrent?: ConcurrentCheckpoint | undefined;
}
export declare interface TopicWithId {
    readonly topic: string;
    readonly topicId: string;
}
export declare interface TransactionContext<Client> {
    readonly client: Client;
    readonly attempt: number;
}
export declare interface TransactionRetryEvent {
    readonly namespace: string;
    readonly attempt: number;
    readonly error: unknown;
}
export declare interface TransactionSettings {
    readonly namespace: string;
    readonly waitMs: number;
    readonly storeTimeoutMs: number;
    readonly leaseMs: number;
    readonly onRetry: (attempt: number, error: unknown) => void;
    readonly onLateLock?: (() => void) | undefined;
    readonly isShared?: boolean | undefined;
}
export declare interface TransactionStore<Client> {
    readonly kind: 'transaction';
    readonly name: string;
    readonly checksOffsets?: boolean | undefined;
    shareThrough?(wrap: RequestWrapper): void;
    open(retentionMs: number): Promise<readonly string[]>;
    findLegacyKeys?(query: LegacyKeysQuery): Promise<LegacyKeysAnswer>;
    announce?(namespace: string, entry: string, keepMs: number): Promise<readonly Announcement[]>;
    transaction<T>(settings: TransactionSettings, work: (transaction: DedupTransaction<Client>) => Promise<T>): Promise<T>;
    offsets(namespace: string, topics: readonly string[]): Promise<readonly StoredOffset[]>;
    checkpoint?(namespace: string, partitions: readonly {
        readonly offset: NextOffset;
        readonly key: CommittedKey;
    }[], decide: (stored: readonly (StoredOffset | null)[]) => readonly NextOffset[]): Promise<void>;
    checkpointKeys?(namespace: string, topics: readonly string[], keys: readonly CommittedKey[], decide: (stored: readonly StoredOffset[], missing: ReadonlySet<CommittedKey>) => readonly NextOffset[]): Promise<void>;
    maintain(): Promise<MaintenanceStep>;
}
export declare type Uncommittable = Conflict | InProgress | Failed;
export declare type Verdict = 'throw' | 'commit';
export { WarningCode }
export { }
