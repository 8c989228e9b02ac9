import { AnyLogger } from './kafka-protocol.common.js';
import type { Api } from './kafka-protocol.js';
import type { BrokerMetadata } from './kafka-protocol.transport.js';
import type { CompressionCodec } from './kafka-protocol.record-batch.js';
import { FieldPath } from './kafka-protocol.common.js';
import type { Fields } from './kafka-protocol.js';
import type { Given } from './kafka-protocol.js';
import * as kafka from './kafka-protocol.js';
import { ProbeResult } from './kafka-protocol.common.js';
import { Probing } from './kafka-protocol.common.js';
import { ProtocolRequestOptions } from './kafka-protocol.transport.js';
import { ProtocolResponse } from './kafka-protocol.transport.js';
import { ProtocolTransport } from './kafka-protocol.transport.js';
import { reasonsOf } from './kafka-protocol.common.js';
import { RunningItems } from './kafka-protocol.common.js';
import { Runtime } from './kafka-protocol.common.js';
import type { ValueOf } from './kafka-protocol.js';
import type { VersionRange } from './kafka-protocol.js';
export declare class Admin {
    #private;
    constructor(send: Send);
    static at(transport: ProtocolTransport, brokerId?: number | null, options?: {
        timeoutMs: number;
        connection: string;
    }): Admin;
    metadata(names: readonly string[] | null, options?: Options): Promise<BodyOf<typeof kafka.metadata>>;
    createTopics(wanted: readonly NewTopic[]): Promise<BodyOf<typeof kafka.createTopics>['topics']>;
    describeConfigs(type: 'topic' | 'broker', names: readonly string[], configurationKeys: readonly string[]): Promise<BodyOf<typeof kafka.describeConfigs>['results']>;
    listGroups(): Promise<BodyOf<typeof kafka.listGroups>>;
    describeClassicGroup(groupId: string, options?: Options): Promise<ClassicGroup | undefined>;
    describeConsumerGroup(groupId: string, options?: Options): Promise<DescribedGroup | undefined>;
    fetchOffsets(groupId: string, of: readonly TopicPartition[] | 'all', { isStable, maxVersion }: {
        isStable?: boolean | undefined;
        maxVersion?: number | undefined;
    }): Promise<FetchedOffsets | FetchedOffsets['groups'][number]>;
    listOffsets(led: readonly TopicPartition[], timestamp: bigint, isCommitted: boolean, timeoutMs?: number): Promise<(ListedOffset & {
        name: string;
    })[]>;
}
declare interface AttemptInfo {
    readonly messages: readonly ConsumerMessage[];
    readonly isBatch: boolean;
    readonly attempt: number;
}
declare interface AttemptWatch {
    run?(work: () => void): void;
    onEnded?(failure: {
        readonly error: unknown;
    } | null): void;
    runPolicy?(work: () => void, message: ConsumerMessage): void;
    runReports?(work: () => void, message: ConsumerMessage): void;
}
declare class BatchBuffer {
    #private;
    readonly budget: MemoryBudget;
    readonly account: MemoryAccount;
    constructor(budget: MemoryBudget, wake: () => void);
    get next(): FetchedBatch | undefined;
    get unreadBytes(): number;
    get decompressionRoom(): number;
    exceeds(room: number): void;
    peek(maxBytes: number): readonly FetchedBatch[];
    add(batches: readonly FetchedBatch[]): void;
    shift(decompressedBytes: number): void;
    pin(nextOffset: number, bytes: number): void;
    release(offset: number): void;
    clear(): void;
}
declare type BatchHandler<Claim = unknown, Value = Buffer | null> = (messages: readonly ConsumerMessage<Value>[], context: MessageContext & Claim) => unknown;
declare interface BatchMarks<Value = Buffer | null> {
    markDone(message: ConsumerMessage<Value>): Promise<void>;
}
declare interface Blockage {
    readonly cause: string;
    readonly code: string | null;
    readonly offset: number;
    readonly sinceMs: number;
}
declare interface BlockedSource {
    readonly name: string;
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly isGeneral?: boolean | undefined;
    readonly since: string;
    readonly reason: string;
}
declare type BodyOf<A extends {
    readonly response: Fields;
}> = ValueOf<A['response']>;
declare type CallStage = 'awaitingSlot' | 'holdingSlot' | 'dedup' | 'handler' | 'amongSuspects' | 'suspect' | 'awaitingUptime' | 'admitted';
declare type ClassicGroup = BodyOf<typeof kafka.describeGroups>['groups'][number];
declare interface CloseOptions {
    readonly timeoutMs?: number | undefined;
}
declare interface CommitCount {
    readonly series: number;
    readonly count: number;
}
declare class CommitState {
    #private;
    crashes: CrashCount | null;
    committedLanes: number | undefined;
    constructor(partition: Owner_2);
    get committedTo(): number;
    get isInTransactions(): boolean | null;
    get reading(): Reading | null;
    get checkpoint(): DedupCheckpoint | null;
    get concurrent(): ConcurrentProgress | null;
    get initialCount(): number | null;
    get blockage(): Blockage | null;
    get isDirty(): boolean;
    get isCommittable(): boolean;
    get holdsMessages(): boolean;
    begin(): void;
    end(): void;
    committed(offset: number): void;
    invalidate(): void;
    renew(evenIfRevoked?: boolean): void;
    renewIfUnchanged(evenIfRevoked: boolean): void;
    noteBlockage(blockage: Blockage | null): boolean;
    noteCommittedBlockage(blockage: Blockage | null): void;
    useTransactions(): void;
    noteDelivered(): void;
    beginReading(reading: Reading): void;
    useCheckpoint(checkpoint: DedupCheckpoint | null): void;
    useConcurrent(progress: ConcurrentProgress): void;
    noteInitialCount(count: number | null): void;
}
declare interface CommittedOffset extends TopicPartition {
    readonly committed: bigint | null;
}
declare interface CommittedReading extends StoredState {
    readonly id: string;
}
declare interface ConcurrentDedupCheckpoint {
    store(offset: (EffectOffset & {
        readonly processedFrom: bigint | null;
        readonly expectedOffset?: bigint | undefined;
    }) | null, mayReplace: (stored: EffectOffset | null) => boolean): Promise<{
        readonly isStored: boolean;
        readonly lostFrom: bigint | null;
    }>;
    restart(offset: bigint): void;
    startCounting?(partition: Pick<EffectOffset, 'topic' | 'partition' | 'topicId'>, previous: CommitCount | null, mayReplace: (stored: EffectOffset | null) => boolean): Promise<boolean>;
    readonly commitCount?: CommitCount | null;
}
declare interface ConcurrentProgress extends DedupCheckpoint {
    readonly keys: ConcurrentDedupCheckpoint;
    readonly expectedOffset: number;
    readonly lostFrom: number | null;
    noteProcessed(offset: number): void;
    count(): void;
    startCounting(previous: CommitCount | null): Promise<boolean>;
}
declare type ConsumedMessage = ConsumerMessage & {
    readonly nextOffset?: bigint | undefined;
};
declare class Consumer implements AsyncDisposable {
    #private;
    readonly groupId: string;
    get assignment(): readonly TopicPartition[];
    health(): ConsumerHealth;
    ready(): Promise<void>;
    pause(partitions?: readonly TopicPartition[]): void;
    resume(partitions?: readonly TopicPartition[]): void;
    seek({ to, ...where }: SeekTarget): Promise<void>;
    committed(): Promise<CommittedOffset[]>;
    lag(): Promise<PartitionLag[]>;
    close(options?: CloseOptions): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
declare type ConsumerEvent = {
    readonly type: 'partitions-assigned';
    readonly partitions: readonly TopicPartition[];
    readonly generation: number;
    readonly groupProtocol: 'classic' | 'consumer';
}
| {
    readonly type: 'partitions-revoked';
    readonly partitions: readonly TopicPartition[];
}
| {
    readonly type: 'partitions-lost';
    readonly partitions: readonly TopicPartition[];
    readonly reason: string;
}
| {
    readonly type: 'frozen';
    readonly durationMs: number;
}
| ({
    readonly type: 'message-failed';
    readonly offset: bigint;
    readonly attempt: number;
    readonly retryInMs: number;
    readonly error: unknown;
} & TopicPartition)
| ({
    readonly type: 'message-duplicate';
    readonly offset: bigint;
    readonly first: {
        readonly topic: string | null;
        readonly partition: number | null;
        readonly offset: bigint | null;
    };
} & TopicPartition)
| ({
    readonly type: 'batch-repeated';
    readonly from: bigint;
    readonly to: bigint;
    readonly count: number;
    readonly error: unknown;
} & TopicPartition)
| ({
    readonly type: 'message-parked';
    readonly offset: bigint;
    readonly attempts: number;
    readonly error: unknown;
} & TopicPartition)
| ({
    readonly type: 'message-skipped';
    readonly offset: bigint;
    readonly attempts: number;
    readonly error: unknown;
} & TopicPartition)
| ({
    readonly type: 'messages-missed';
    readonly from: bigint;
    readonly to: bigint;
} & TopicPartition)
| ({
    readonly type: 'log-truncated';
    readonly from: bigint;
    readonly to: bigint;
} & TopicPartition)
| ({
    readonly type: 'store-behind';
    readonly had: bigint;
    readonly has: bigint | null;
    readonly rewoundTo: bigint | null;
} & TopicPartition)
| {
    readonly type: 'throttled';
    readonly brokerId: number;
    readonly throttleMs: number;
}
| ({
    readonly type: 'topic-recreated';
} & TopicPartition)
| {
    readonly type: 'cluster-changed';
    readonly from: string;
    readonly to: string;
}
| {
    readonly type: 'trouble';
    readonly source?: string;
    readonly place: string;
    readonly reason: string;
    readonly lastsMs: number;
    readonly error: unknown;
} | {
    readonly type: 'trouble-ended';
    readonly source?: string;
    readonly place: string;
    readonly lastedMs: number;
};
declare interface ConsumerHealth {
    readonly state: ConsumerState;
    readonly canHandle: boolean;
    readonly reason: string | null;
    readonly lag: number | null;
    readonly standstill: Standstill | null;
    readonly throttled: string | null;
    readonly blocked: readonly BlockedSource[];
    readonly incidents: readonly Incident[];
    readonly partitions: readonly PartitionHealth[];
}
declare interface ConsumerHooks {
    onEvent?: ((event: ConsumerEvent) => void) | undefined;
    onConsumerStarted?: ((consumer: ConsumerInfo) => ConsumerWatch | undefined) | undefined;
}
declare interface ConsumerInfo {
    readonly groupId: string;
    readonly clientId?: string | null;
    readonly redact?: Redactor | null;
    health(): ConsumerHealth;
    clusterId?(): string | null;
    leader?(partition: TopicPartition): BrokerMetadata | null;
}
declare interface ConsumerLogger {
    info(message: string): void;
    warn(message: string): void;
}
declare interface ConsumerMessage<Value = Buffer | null> {
    readonly topic: string;
    readonly sourceTopic?: string | undefined;
    readonly partition: number;
    readonly offset: bigint;
    readonly leaderEpoch?: number | undefined;
    readonly timestamp: number;
    readonly sourceTimestamp?: number | undefined;
    readonly key: Buffer | null;
    readonly value: Value;
    readonly headers: MessageHeaders;
}
export declare const consumerOptionNames: readonly string[];
declare interface ConsumerOptions<Claim = unknown, BatchClaim = unknown, Transaction extends OffsetTransaction = never, Value = Buffer | null, Action extends FailureAction = Verdict> {
    readonly transport: ProtocolTransport;
    readonly groupId: string;
    readonly topics: string | RegExp | readonly (string | RegExp)[];
    readonly decode?: Decoder<Value> | undefined;
    readonly unknownTypes?: 'wait' | 'skip' | undefined;
    readonly handle?: MessageHandler<Claim & InTransaction<Transaction>, NoInfer<Value>> | undefined;
    readonly handleBatch?: BatchHandler<BatchClaim & BatchMarks<NoInfer<Value>> & InTransaction<Transaction>, NoInfer<Value>> | undefined;
    readonly maxBatchMessages?: number | undefined;
    readonly concurrency?: number | undefined;
    readonly holdKeys?: boolean | undefined;
    readonly detectCrashes?: boolean | undefined;
    readonly maxConcurrentHandlers?: number | undefined;
    readonly dedup?: MessageDeduplicator<Claim, BatchClaim> | undefined;
    readonly messagesPerTransaction?: number | undefined;
    readonly transactions?: TransactionRunner<Transaction> | undefined;
    readonly onFailure?: FailurePolicy<Action> | undefined;
    readonly from?: StartPosition | undefined;
    readonly onRemovedMessages?: 'continue' | 'block' | 'go-on' | undefined;
    readonly isolation?: 'read_committed' | 'read_uncommitted' | undefined;
    readonly groupProtocol?: 'auto' | 'classic' | 'consumer' | undefined;
    readonly serverAssignor?: string | undefined;
    readonly groupInstanceId?: string | undefined;
    readonly sessionTimeoutMs?: number | undefined;
    readonly heartbeatIntervalMs?: number | undefined;
    readonly drainTimeoutMs?: number | undefined;
    readonly waitForBrokersMs?: number | undefined;
    readonly commitIntervalMs?: number | undefined;
    readonly fetchAheadBytes?: number | undefined;
    readonly fetchMaxWaitMs?: number | undefined;
    readonly fetchMinBytes?: number | undefined;
    readonly requestTimeoutMs?: number | undefined;
    readonly rack?: string | undefined;
    readonly metadataMaxAgeMs?: number | undefined;
    readonly codecs?: readonly CompressionCodec[] | undefined;
    readonly maxDecompressedBytes?: number | undefined;
    readonly hooks?: ConsumerHooks | undefined;
    readonly logger?: ConsumerLogger | AnyLogger | undefined;
    readonly runtime?: Runtime | undefined;
}
declare type ConsumerState = 'joining' | 'ready' | 'closing' | 'closed';
declare interface ConsumerWatch {
    onEvent?(event: ConsumerEvent): void;
    onAttempt?(attempt: AttemptInfo): AttemptWatch | undefined;
    onClosed?(): void;
}
export declare class Coordinator {
    #private;
    readonly admin: Admin;
    constructor(transport: ProtocolTransport, groupId: string, runtime: Runtime, timeoutMs?: number, connection?: string);
    request<Q extends Fields, R extends Fields>(api: Api<Q, R>, body: Given<ValueOf<Q>>, options?: Partial<WatchedOptions>): Promise<ProtocolResponse<R>>;
    get silentBrokerId(): number | null;
    heartbeatTimeoutMs(sessionTimeoutMs: number): number;
    deliver(timeoutMs: number, send: (options: Partial<ProtocolRequestOptions>) => Promise<{
        readonly body: {
            readonly errorCode: number;
        };
    }>): Promise<void>;
    actionFor(errorCode: number): GroupAction;
    forget(): void;
}
declare class CrashCount {
    #private;
    constructor(partition: Owner, before: Crashes | null);
    get hasSuspects(): boolean;
    get searchLimitMs(): number | null;
    get isNextSuspect(): boolean;
    get isDirty(): boolean;
    noteStart(position: number): void;
    isSuspect(offset: number): boolean;
    beginSearch(aloneMs: number): boolean;
    runsOut(aloneMs: number): boolean;
    noteAllTried(): void;
    crashesOf(offset: number): number;
    isDeciding(offset: number): boolean;
    noteDelivery(): boolean;
    takeFailure(offset: number): boolean;
    begin(offset: number): void;
    end(offset: number, isInterrupted: boolean): void;
    toCommit(): Crashes | null;
    noteCommitted(crashes: Crashes | null): void;
}
declare interface Crashes {
    readonly starts: number;
    readonly byOffset: ReadonlyMap<number, number>;
}
declare type CrashSearchStep = 'running-alone' | 'awaiting-uptime';
declare interface Creation {
    readonly offset: number;
    readonly atMs: number;
    readonly namespace: string;
}
declare interface DecodeContext {
    readonly topic: string;
    readonly key: Buffer | null;
    readonly headers: MessageHeaders;
}
declare type DecodeFunction<Value> = (value: Buffer | null, context: DecodeContext) => Value | PromiseLike<Value>;
declare type Decoder<Value> = ValueSchema<Value> | DecodeFunction<Value>;
declare interface DedupCheckpoint {
    store(): Promise<void>;
    interrupt(): void;
}
declare interface DedupGroupWatch {
    check(topics: readonly string[]): Promise<Error | null>;
    checkProcess(): Error | null;
    close(): void;
}
declare type DedupOutcome = {
    readonly status: 'processed';
}
| {
    readonly status: 'duplicate';
    readonly first: {
        readonly source: {
            readonly topic: string | null;
            readonly partition: number | null;
            readonly offset: bigint | null;
        };
    };
} | {
    readonly status: 'conflict' | 'in-progress';
    readonly error: unknown;
} | {
    readonly status: 'failed';
    readonly reason: 'handler' | 'message' | 'config' | 'store' | 'lease-lost';
    readonly error: unknown;
};
declare interface Dependencies {
    readonly delays: readonly RetryTopic[];
    readonly runtime: Runtime;
    readonly budget: MemoryBudget;
    readonly onChange: () => void;
}
declare type DescribedGroup = BodyOf<typeof kafka.consumerGroupDescribe>['groups'][number];
export declare interface Driver extends MemberListener {
    readonly protocols: readonly string[];
    resetPositionOf(topic: string): 'earliest' | 'latest';
    beforeJoin(): Promise<void>;
    work(feed: PartitionFeed): Promise<void>;
}
declare interface EffectOffset extends TopicPartition {
    readonly topicId: string | null;
    readonly nextOffset: bigint;
    readonly reader: string | null;
}
declare interface Ends {
    readonly highWatermark: number;
    readonly readableTo: number;
}
declare interface Failure {
    readonly message: ConsumerMessage;
    readonly error: unknown;
    readonly attempt: number;
    readonly groupId: string;
    readonly topicId?: string | undefined;
    readonly delays: readonly RetryTopic[];
    readonly move?: ((record: MovedRecord) => Promise<void>) | undefined;
    readonly signal?: AbortSignal | undefined;
}
declare type FailureAction = ({
    readonly outcome: 'retry';
    readonly afterMs?: number | undefined;
} & RetryBackoff) | {
    readonly outcome: 'delayed';
    readonly afterMs: number;
} | {
    readonly outcome: 'dead-lettered';
} | {
    readonly outcome: 'parked';
} | {
    readonly outcome: 'skipped';
};
declare interface FailurePolicy<Action extends FailureAction = Verdict> {
    (failure: Failure): Action | Promise<Action>;
    readonly delays?: readonly RetryTopic[] | undefined;
    readonly deadLetterTopic?: string | undefined;
    readonly redact?: Redactor | undefined;
}
export declare interface FetchedBatch {
    readonly bytes: Buffer;
    readonly baseOffset: number;
    readonly nextOffset: number;
    readonly leaderEpoch: number;
    readonly isSkipped: boolean;
}
declare type FetchedOffsets = BodyOf<typeof kafka.offsetFetch>;
declare class FetchingState {
    #private;
    constructor(buffer: BatchBuffer, runtime: Runtime);
    get offset(): number;
    get epochs(): LeaderEpochs;
    get validatedBy(): Leader | null;
    get truncatedAt(): Position | null;
    get ends(): Ends;
    get firstReadableTo(): number;
    get endsAtMs(): number;
    get isSuspended(): boolean;
    get bufferedFrom(): number;
    get evictedForMs(): number;
    startAt({ offset, leaderEpoch }: Position): void;
    validate(leader: Leader | null): void;
    forgetEpochs(): void;
    noteTruncation(at: Position | null): void;
    noteEnds(ends: Ends, nowMs: number): void;
    suspend(): void;
    resume(): void;
    add(batches: readonly FetchedBatch[]): void;
    dropNext(decompressedBytes: number): void;
    refetch(offset: number, afterMs?: number): void;
    discard(): void;
}
declare type GroupAction = 'none' | 'retry' | 'rediscover' | 'rejoin' | 'lost' | 'fenced' | 'refused';
export declare function groupActionFor(errorCode: number): GroupAction;
declare interface GroupMetadata {
    readonly groupId: string;
    readonly memberId: string;
    readonly generationId: number;
    readonly groupInstanceId: string | null;
    readonly offsetMetadata?: string | undefined;
}
export declare interface HandlerHost {
    readonly messages: readonly ConsumerMessage[];
    readonly fetched: object;
    readonly attempt: number;
    readonly position: ReadPosition;
    readonly abandoned: AbortSignal;
    readonly longestDelayMs: number;
    readonly running: RunningItems<{
        readonly description: string;
    }>;
    markAsOutage(error: object, leastWaitMs: number): void;
}
declare class HandlingState {
    #private;
    readonly externalCalls: RunningItems<{
        readonly description: string;
    }>;
    constructor(buffer: BatchBuffer);
    get worker(): PartitionWorker | null;
    get current(): HandlingState;
    get transaction(): RunningTransaction | null;
    get isBusy(): boolean;
    get isWaitingForSlot(): boolean;
    get isWaitingForSuspect(): boolean;
    get crashSearch(): CrashSearchStep | null;
    get isWaitingForStore(): boolean;
    get readTo(): number;
    get handledTo(): number;
    get passedTo(): number;
    get lanes(): KeyLanes | null;
    startAt(offset: number, lanes: KeyLanes | null): void;
    passed(offset: number): void;
    follow(predecessor: HandlingState): void;
    attach(worker: PartitionWorker): void;
    beginDelivery(): void;
    endDelivery(): void;
    inStage<T>(stage: CallStage, work: () => T): Promise<Awaited<T>>;
    enter(stage: CallStage): void;
    leave(stage: CallStage): void;
    beginTransaction(transaction: RunningTransaction): void;
    endTransaction(transaction: RunningTransaction): void;
    read(offset: number): void;
    handled(offset: number): void;
    handledMessage(message: ConsumerMessage): void;
}
declare interface HeldKey {
    readonly hash: number;
    readonly offset: number;
    readonly code: string | null;
    readonly isSingle?: boolean;
}
declare interface HeldKeys {
    readonly readTo: number;
    readonly leaderEpoch: number;
    readonly commitCount: CommitCount | null;
    readonly keys: readonly HeldKey[];
    readonly backlog?: number | undefined;
}
declare interface Incarnation {
    readonly clusterId: string | undefined;
    readonly topicId: string | undefined;
    readonly tag: string | null;
    readonly recreatedCount: number;
    readonly isMoved?: boolean;
}
declare interface Incident {
    readonly name: string;
    readonly at: string;
    readonly reason: string;
}
export declare function indexesByTopic(all: readonly TopicPartition[]): {
    name: string;
    partitionIndexes: number[];
}[];
declare type InTransaction<Transaction> = [Transaction] extends [never] ? unknown : {
    readonly tx: Transaction;
};
export declare function isOutage(thrown: unknown): boolean;
export declare function isStandardSchema(schema: unknown): schema is ValueSchema<unknown>;
export declare interface JoinedGeneration {
    readonly memberId: string;
    readonly generationId: number;
    readonly leaderId: string;
    readonly protocol: string;
    readonly partitions: readonly TopicPartition[];
}
declare class KeyLanes {
    #private;
    revision: number;
    readTo: number;
    heldBytes: number;
    waitingCount: number;
    drainedCount: number;
    constructor(startOffset: number, inherited: HeldKeys | null);
    get inherited(): HeldKeys | null;
    get isConfirmed(): boolean;
    get isEmpty(): boolean;
    get hasUntriedKeys(): boolean;
    get hasUntriedLanes(): boolean;
    get flowing(): ReadonlySet<ConsumerMessage>;
    get waiting(): Lane[];
    get passedTo(): number;
    get unreadFrom(): number;
    get runnableCount(): number;
    get runnableBytes(): number;
    get backlog(): number;
    get handledTo(): number;
    confirm(isInheritedValid: boolean, commitCount: () => CommitCount | null): void;
    add(message: ConsumerMessage): Lane | null;
    hold(lane: Lane, code: string): void;
    finish(lane: Lane): void;
    heldKeys(epochBefore: (offset: number) => number): HeldKeys | null;
}
declare interface Lane {
    readonly id: string | bigint;
    readonly messages: ConsumerMessage[];
    code: string | null;
    heldBytes: number;
    readonly lostOffset: number | null;
}
declare interface Leader {
    readonly brokerId: number;
    readonly epoch: number;
}
declare class LeaderEpochs {
    #private;
    constructor(initial: number);
    get last(): number;
    assume(leaderEpoch: number): void;
    add(offset: number, leaderEpoch: number): void;
    dropFrom(offset: number): void;
    before(offset: number): number;
    agreesUntil(end: Position): Position;
}
declare type ListedOffset = BodyOf<typeof kafka.listOffsets>['topics'][number]['partitions'][number];
declare interface LogPosition extends TopicPartition {
    readonly offset: bigint;
    readonly topicId: string | undefined;
}
declare interface LongNumber {
    readonly path: FieldPath;
    readonly digits: string;
}
export declare function longNumbersIn(text: string): LongNumber[];
export declare function markAsOutage(error: object, leastWaitMs: number): void;
export declare function matchingTopics(transport: ProtocolTransport, patterns: readonly RegExp[]): Promise<string[]>;
declare interface MemberListener {
    onJoined(generation: JoinedGeneration): void;
    onHeartbeat(isGroupRebalancing: boolean): void;
}
declare interface MemoryAccount {
    fetchedBytes: number;
    decompressedBytes: number;
    readonly wake: () => void;
}
declare class MemoryBudget {
    #private;
    constructor({ fetchAheadBytes, maxDecompressedBytes }: MemoryLimits, onFreed?: () => void);
    get shareBytes(): number;
    get prefetchBytes(): number;
    get canFetchBatch(): boolean;
    get isTight(): boolean;
    get isAnyWaitingToDecompress(): boolean;
    open(wake: () => void): MemoryAccount;
    close(account: MemoryAccount): void;
    change(account: MemoryAccount, fetchedBytes: number, decompressedBytes?: number): void;
    prefetchRoomOf(account: MemoryAccount): number;
    decompressionRoomOf(account: MemoryAccount): number;
    waitToDecompress(account: MemoryAccount): void;
    isWaitingToDecompress(account: MemoryAccount): boolean;
    stopWaiting(account: MemoryAccount): void;
}
declare interface MemoryLimits {
    readonly fetchAheadBytes: number;
    readonly maxDecompressedBytes: number;
}
declare interface MessageContext {
    readonly signal: AbortSignal;
    readonly attempt: number;
    readonly group: GroupMetadata;
}
declare interface MessageDeduplicator<Claim, BatchClaim> {
    process(message: ConsumerMessage, handler: (message: ConsumerMessage, claim: Claim) => unknown, at: ReadPosition): Promise<DedupOutcome>;
    processBatch(messages: readonly ConsumerMessage[], handler: (messages: readonly ConsumerMessage[], claim: BatchClaim) => void, options: {
        readonly at: ReadPosition;
    }): Promise<readonly DedupOutcome[]>;
    shareTransaction?(messages: readonly ConsumerMessage[], at: ReadPosition, work: (transaction: SharedDedupTransaction<Claim>) => Promise<void>): Promise<readonly DedupOutcome[]>;
    readonly commitsOffsets?: boolean | undefined;
    readonly checksOffsets?: boolean | undefined;
    readonly namespace?: string | undefined;
    offsets?(topics: readonly string[]): Promise<readonly EffectOffset[]>;
    createCheckpoint?(isSuperseded: (stored: EffectOffset) => boolean): DedupCheckpoint;
    createConcurrentCheckpoint?(): ConcurrentDedupCheckpoint;
    releaseNext?(partition: TopicPartition): Promise<void>;
    watchGroup?(groupId: string, topics: readonly string[]): DedupGroupWatch | null;
}
declare type MessageHandler<Claim = unknown, Value = Buffer | null> = (message: ConsumerMessage<Value>, context: MessageContext & Claim) => unknown;
declare class MessageHeaders extends Array<readonly [name: string, value: Buffer | null]> {
    static get [Symbol.species](): ArrayConstructor;
    get(name: string): Buffer | null | undefined;
}
declare interface MoveBack {
    readonly from: number;
    readonly to: number;
    readonly storedBy: number;
    readonly atMs: number;
}
declare interface MovedRecord {
    readonly topic: string;
    readonly partition?: number | undefined;
    readonly key: Buffer | null;
    readonly value: Buffer | null;
    readonly headers: readonly (readonly [name: string, value: Buffer | string | null])[];
}
declare type NewTopic = Given<{
    name: string;
    partitions: number;
    replicationFactor: number;
    config: Record<string, unknown>;
}>;
declare interface OffsetTransaction {
    readonly signal: AbortSignal;
    send(record: MovedRecord): Promise<unknown>;
    consumed(group: GroupMetadata, messages: readonly ConsumedMessage[]): void;
}
declare type Options = Parameters<Send>[2];
declare interface Owner {
    readonly isActive: boolean;
    readonly handling: {
        readonly handledTo: number;
        readonly passedTo: number;
        readonly readTo: number;
        readonly lanes: {
            readonly hasUntriedKeys: boolean;
        } | null;
    };
    readonly fetching: {
        readonly firstReadableTo: number;
    };
}
declare interface Owner_2 {
    readonly state: string;
    readonly isActive: boolean;
    readonly handling: HandlingState;
    wake(): void;
}
declare class Partition implements TopicPartition {
    #private;
    readonly topic: string;
    readonly partition: number;
    readonly name: string;
    readonly triesBefore: number;
    readonly buffer: BatchBuffer;
    readonly fetching: FetchingState;
    readonly handling: HandlingState;
    readonly commits: CommitState;
    constructor({ topic, partition }: TopicPartition, group: GroupMetadata, deps: Dependencies);
    get state(): PartitionState;
    get isActive(): boolean;
    get pass(): Pass;
    get changes(): number;
    get signal(): AbortSignal;
    get abandoned(): AbortSignal;
    get drainLeftMs(): number;
    get isPaused(): boolean;
    get isPausedByUser(): boolean;
    get awaitsAssignment(): boolean;
    wait(longestMs?: number): Promise<void>;
    wake(): void;
    until(work: Promise<unknown>, pass: Pass): Promise<void>;
    get group(): GroupMetadata;
    get incarnation(): Incarnation | undefined;
    get topicId(): string | undefined;
    get topicTag(): string | null;
    confirmOwner(group: GroupMetadata): void;
    bindTo(incarnation: Incarnation | undefined): void;
    confirmTopic(atMs: number): void;
    unconfirmTopic(): void;
    isTopicUnconfirmed(atMs: number): boolean;
    succeed(old: Partition, incarnation: Incarnation, awaitsAssignment: boolean): void;
    confirmAssignment(): void;
    startAt(position: Position, lanes?: KeyLanes | null): void;
    restart(): void;
    resetToCommitted(): void;
    commitAgain(): void;
    setPaused(isPaused: boolean): void;
    hold(): void;
    releaseHold(): void;
    end(isShutdown?: boolean, drainLeftMs?: (() => number) | null): void;
    abandon(isShutdown?: boolean): void;
    leave(): void;
    get hasWork(): boolean;
    get dueInMs(): number;
    get isWaiting(): boolean;
    get next(): FetchedBatch | undefined;
    evictIfIdle(nowMs: number): void;
}
export declare class PartitionFeed implements TopicPartition {
    #private;
    readonly topic: string;
    readonly partition: number;
    readonly name: string;
    constructor(partition: Partition, wakeFetcher: () => void);
    get state(): PartitionState;
    get isPaused(): boolean;
    get position(): number;
    get highWatermark(): number;
    get hadCommit(): boolean;
    get hasRecords(): boolean;
    changed(longestMs?: number): Promise<void>;
    wake(): void;
    setPaused(isPaused: boolean): void;
    peek(maxBytes: number): readonly FetchedBatch[];
    moveTo(offset: number): void;
    refetch(): void;
}
declare interface PartitionHealth {
    readonly topic: string;
    readonly partition: number;
    readonly state: PartitionState | 'paused' | 'blocked' | 'waiting';
    readonly offset: string | null;
    readonly lag: number | null;
    readonly behindTransaction: number | null;
    readonly standstill: Standstill | null;
    readonly isOverdue?: true;
    readonly waitingKeys?: readonly WaitingKey[];
}
declare interface PartitionLag extends CommittedOffset {
    readonly end: bigint;
    readonly lag: bigint;
}
declare type PartitionState = 'starting' | 'running' | 'ending' | 'gone';
declare interface PartitionWorker {
    readonly strategy: Strategy;
    evictIfStalled(nowMs: number): void;
}
declare class Pass {
    #private;
    get isCancelled(): boolean;
    get isCounted(): boolean;
    drain(): void;
    cancel(): void;
}
declare interface Position {
    readonly offset: number;
    readonly leaderEpoch: number;
}
declare interface Reading extends CommittedReading {
    readonly ordinal: number;
    readonly startOffset: number;
    storedBefore: number;
}
declare interface ReadPosition extends TopicPartition {
    readonly topicId: string | undefined;
    readonly originalTopic: {
        readonly header: string;
    } | undefined;
    originalPosition?(message: ConsumerMessage): LogPosition | null;
    readonly reader: string | undefined;
    readonly expectedOffset?: bigint | undefined;
    readonly next?: ConsumerMessage | undefined;
    readonly isNextDue?: (() => boolean) | undefined;
    readonly pass?: object | undefined;
    readonly isCopied?: true | undefined;
    readonly assignment?: object | undefined;
    readonly checkpoint?: DedupCheckpoint | undefined;
    readonly concurrent?: ConcurrentDedupCheckpoint | undefined;
}
export { reasonsOf }
export declare interface RecordFormat {
    readonly rules: {
        readonly tombstones: 'skip' | 'handle' | undefined;
        readonly [field: string]: unknown;
    };
    readerFor(bytes: Buffer | null, context: DecodeContext): {
        readonly parse?: () => unknown;
        readonly validate: ValueSchema<unknown>['~standard']['validate'];
    };
}
export declare function recordFormatIn(decoder: unknown): RecordFormat | null;
declare type Redactor = (text: string, error: unknown) => string | Promise<string>;
declare interface RetryBackoff {
    readonly retryBackoffMs?: number | undefined;
    readonly retryBackoffMaxMs?: number | undefined;
}
declare interface RetryTopic {
    readonly topic: string;
    readonly afterMs: number;
}
export declare type RunHandler<More extends unknown[] = []> = <Given, Context extends object>(handler: (given: Given, context: Context) => unknown, given: Given, context: Context, host: HandlerHost, ...more: More) => unknown;
declare interface RunningTransaction {
    phase: 'queued' | 'beginning' | 'open' | 'ending';
    readonly producerError: () => string | undefined;
}
declare interface SchemaIssue {
    readonly message: string;
    readonly path?: readonly (PropertyKey | {
        readonly key: PropertyKey;
    })[] | undefined;
}
declare type SchemaResult<Value> = {
    readonly value: Value;
    readonly issues?: undefined;
} | {
    readonly issues: readonly SchemaIssue[];
};
declare interface SeekTarget extends TopicPartition {
    readonly to: bigint | StartPosition;
}
declare type Send = <Q extends Fields, R extends Fields>(api: Api<Q, R>, body: Given<ValueOf<Q>>, options?: {
    readonly versions?: VersionRange;
    readonly connection?: string;
}) => Promise<ProtocolResponse<R>>;
declare interface SharedDedupCall {
    readonly hasFailed: boolean;
    finish(at: ReadPosition | null): Promise<DedupOutcome>;
}
declare interface SharedDedupTransaction<Claim> {
    readonly count: number;
    readonly hazard?: SharingHazard | null;
    run(handler: (message: ConsumerMessage, claim: Claim) => unknown): Promise<SharedDedupCall>;
}
declare type SharingHazard = 'pool' | 'settings' | 'blocked' | 'deadlock' | 'call';
declare interface Standstill {
    readonly cause: StandstillCause;
    readonly since: string;
    readonly reason: string;
}
declare type StandstillCause = 'joining' | 'unassigned' | 'starting' | 'revoking' | 'paused' | 'membership' | 'error' | 'handler' | 'dedup-store' | 'handler-limit' | 'transaction' | 'transaction-queue' | 'rereading' | 'retry-delay' | 'commit' | 'memory-budget' | 'open-transaction' | 'throttled' | 'slow-link' | 'no-response' | 'fetch-wait' | 'resuming' | 'unknown';
export declare function startDriven(options: Omit<ConsumerOptions, 'topics'>, topics: readonly string[], driver: Driver): Consumer;
export declare function startHosted(options: object, runHandler: RunHandler, start?: StartOptions, onAttemptFailed?: (error: unknown) => void): Promise<Consumer>;
declare interface StartOptions {
    readonly startsDuringOutage?: boolean;
    readonly connectBriefly?: (transport: ProtocolTransport) => Promise<void>;
}
declare type StartPosition = 'earliest' | 'latest' | Date;
declare interface StoredState {
    storedTo: number;
    created: Creation | null;
    movedBack: MoveBack | null;
}
declare interface Strategy {
    readonly isInOrder: boolean;
    readonly hasStartedMessages: boolean;
    countMarked?(): void;
    wakeSkipped?(): void;
}
export declare class TimeSlicer {
    #private;
    constructor(runtime: Runtime);
    isOver(): boolean;
    next(): Promise<void>;
}
export declare function timestampOfDeleted(keyHash: number): number;
declare interface TopicPartition {
    readonly topic: string;
    readonly partition: number;
}
declare interface TransactionRunner<Transaction extends OffsetTransaction = OffsetTransaction> {
    transaction(work: (tx: Transaction) => Promise<void>, options?: {
        readonly background?: boolean;
    }): Promise<unknown>;
    readonly begin?: unknown;
}
declare interface ValueSchema<Value> {
    readonly '~standard': {
        readonly version: 1;
        readonly validate: (value: unknown) => SchemaResult<NoInfer<Value>> | Promise<SchemaResult<NoInfer<Value>>>;
        readonly types?: {
            readonly output: Value;
        } | undefined;
    };
}
declare type Verdict = Exclude<FailureAction, {
    readonly outcome: 'dead-lettered';
}>;
declare interface WaitingKey {
    readonly key: string | null;
    readonly offset: string;
    readonly since: string;
    readonly code: string;
    readonly messages: number;
}
declare interface WatchedOptions extends ProtocolRequestOptions {
    readonly checkAfterMs?: number | undefined;
    readonly fallbackId?: number | undefined;
}
export declare function withExactNumbers(text: string, numbers: readonly LongNumber[], { json, onRead }?: {
    readonly json?: unknown;
    readonly onRead?: () => void;
}): Probing<ProbeResult>;
export { }
