import type { ClusterMetadata } from './kafka-protocol.transport.js';
import { CompressionCodec } from './kafka-protocol.record-batch.js';
import type { DecodedRecord } from './kafka-protocol.record-batch.js';
import type { PartitionResult } from './kafka-protocol.transport.js';
import type { ProduceRequest } from './kafka-protocol.transport.js';
import type { ProducerIdentity } from './kafka-protocol.transport.js';
import type { ProtocolTransport } from './kafka-protocol.transport.js';
import { RecordBatchHeader } from './kafka-protocol.record-batch.js';
import { Runtime } from './kafka-protocol.common.js';
import { SendonceError } from './kafka-protocol.common.js';
import type { TlsOptions } from 'node:tls';
declare type AckEnd = 'replicated' | 'timed-out' | 'not-leader';
declare type ApiName = (typeof apiNames)[number];
declare const apiNames: readonly ['produce', 'initProducerId', 'metadata', 'apiVersions', 'saslHandshake', 'saslAuthenticate', 'fetch', 'listOffsets', 'offsetForLeaderEpoch', 'createTopics', 'deleteTopics', 'createPartitions', 'deleteRecords', 'describeConfigs', 'alterConfigs', 'incrementalAlterConfigs', 'electLeaders', 'alterPartitionReassignments', 'listPartitionReassignments', 'findCoordinator', 'joinGroup', 'syncGroup', 'heartbeat', 'leaveGroup', 'offsetCommit', 'offsetFetch', 'offsetDelete', 'consumerGroupHeartbeat', 'consumerGroupDescribe', 'describeGroups', 'deleteGroups', 'listGroups', 'txnOffsetCommit', 'addPartitionsToTxn', 'addOffsetsToTxn', 'endTxn', 'describeTransactions', 'listTransactions', 'describeProducers', 'writeTxnMarkers'];
export declare interface ArmedFault {
    readonly timesTriggered?: number;
    readonly strikes: number;
    cancel(): void;
}
declare type Assignments = readonly (readonly number[])[];
export declare interface BrokerHandle {
    readonly brokerId: number;
    readonly state: BrokerState;
    kill(): void;
    restart(): void;
    pause(): void;
    resume(): void;
}
declare interface BrokerProcess {
    readonly brokerId: number;
    readonly isRunning: boolean;
}
export declare type BrokerState = 'running' | 'paused' | 'killed';
declare interface CleanedPartition {
    readonly leader: {
        readonly replica: Replica;
    } | undefined;
    readonly activeReplicas: readonly Replica[];
    deleteRecordsBefore(offset: number): void;
}
export declare class ClusterAddress implements AsyncDisposable {
    #private;
    readonly brokers: readonly string[];
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
declare class ClusterConfigs {
    #private;
    constructor(settings: ClusterSettings);
    dynamicOf(brokerId: number | null): Configs;
    setDynamic(brokerId: number | null, configs: Configs): void;
    describeBroker(brokerId: number | null): DescribedConfig[];
    describeTopic(topic: TopicLevels, brokerId: number): DescribedConfig[];
    logConfig(topic: TopicLevels, brokerId: number): LogConfig;
}
export declare type ClusterEvent = {
    readonly atMs: number;
} & ClusterEventBody;
declare type ClusterEventBody = 
({
    readonly type: 'request-lost';
} & OfRequest)
| ({
    readonly type: 'reply-lost';
} & OfRequest)
| ({
    readonly type: 'request-delayed';
    readonly delayMs: number;
} & OfRequest)
| ({
    readonly type: 'request-held-back';
    readonly afterCloseMs: number;
} & OfRequest)
| ({
    readonly type: 'reply-delayed';
    readonly delayMs: number;
} & OfRequest)
| ({
    readonly type: 'request-duplicated';
    readonly afterMs: number;
} & OfRequest)
| ({
    readonly type: 'connection-reset';
    readonly when: 'before' | 'after';
} & OfRequest)
| ({
    readonly type: 'error-injected';
    readonly errorCode: number;
    readonly when: 'before' | 'after';
} & OfRequest)
| {
    readonly type: 'connection-opened';
    readonly brokerId: number;
}
| ({
    readonly type: 'request-sent';
} & OfRequest)
| {
    readonly type: 'connection-refused';
    readonly brokerId: number;
    readonly reason: string;
}
| {
    readonly type: 'connection-expired';
    readonly brokerId: number;
    readonly idleMs: number;
}
| {
    readonly type: 'request-timed-out';
    readonly brokerId: number;
    readonly api: OfRequest['api'];
}
| {
    readonly type: 'broker-killed';
    readonly brokerId: number;
}
| {
    readonly type: 'broker-stopped';
    readonly brokerId: number;
}
| {
    readonly type: 'broker-started';
    readonly brokerId: number;
}
| {
    readonly type: 'broker-paused';
    readonly brokerId: number;
}
| {
    readonly type: 'broker-resumed';
    readonly brokerId: number;
}
| {
    readonly type: 'broker-fenced';
    readonly brokerId: number;
}
| {
    readonly type: 'producer-id-block';
    readonly brokerId: number;
    readonly firstId: bigint;
    readonly size: number;
}
| {
    readonly type: 'controller-restarted';
}
| {
    readonly type: 'topic-created';
    readonly topic: string;
    readonly topicId: string;
    readonly partitions: number;
}
| {
    readonly type: 'topic-deleted';
    readonly topic: string;
    readonly topicId: string;
}
| {
    readonly type: 'partitions-added';
    readonly topic: string;
    readonly partitions: number;
}
| ({
    readonly type: 'leader-elected';
    readonly leader: number;
    readonly leaderEpoch: number;
} & OfPartition)
| ({
    readonly type: 'partition-offline';
} & OfPartition)
| ({
    readonly type: 'isr-shrunk';
    readonly isr: readonly number[];
} & OfReplica)
| ({
    readonly type: 'isr-expanded';
    readonly isr: readonly number[];
} & OfReplica)
| ({
    readonly type: 'log-truncated';
    readonly toOffset: number;
    readonly recordsRemoved: number;
} & OfReplica)
| ({
    readonly type: 'unclean-election';
    readonly leader: number;
    readonly logEndOffset: number;
    readonly recordsLost: number;
} & OfPartition)
| ({
    readonly type: 'records-deleted';
    readonly logStartOffset: number;
} & OfPartition)
| ({
    readonly type: 'snapshot-refused';
    readonly offset: number;
    readonly reason: string;
} & OfReplica)
| ({
    readonly type: 'producer-forgotten';
    readonly producerId: bigint;
    readonly reason: 'idle' | 'retention';
} & OfReplica)
| ({
    readonly type: 'batch-stored';
    readonly baseOffset: number;
} & OfBatch)
| ({
    readonly type: 'batch-recognised';
    readonly baseOffset: number;
} & OfBatch)
| ({
    readonly type: 'batch-refused';
    readonly errorCode: number;
    readonly reason: string;
    readonly expectedSequence: number | null;
} & OfBatch)
| ({
    readonly type: 'batch-damaged';
    readonly errorCode: number;
    readonly reason: string;
} & OfReplica)
| {
    readonly type: 'transaction-ended';
    readonly transactionalId: string;
    readonly producerId: bigint;
    readonly producerEpoch: number;
    readonly isCommit: boolean;
}
| {
    readonly type: 'transaction-timed-out';
    readonly transactionalId: string;
    readonly producerId: bigint;
    readonly producerEpoch: number;
    readonly timeoutMs: number;
}
| {
    readonly type: 'group-rebalanced';
    readonly groupId: string;
    readonly generation: number;
    readonly members: readonly string[];
}
| ({
    readonly type: 'consumer-position-reset';
    readonly groupId: string;
    readonly fromOffset: number;
    readonly toOffset: number;
} & OfPartition);
export declare type ClusterEventListener = (event: ClusterEvent) => void;
export declare type ClusterEventType = ClusterEventBody['type'];
declare interface ClusterSettings {
    readonly brokers: number;
    readonly topics: ReadonlyMap<string, Topic>;
    readonly runtime: Runtime;
    readonly seed: number | undefined;
    readonly profile: Profile;
    readonly topicIds: boolean;
    readonly producerIdExpirationMs: number;
    readonly producerIdExpirationCheckMs: number;
    readonly producerIdBlockSize: number;
    readonly firstProducerId: number;
    readonly firstProducerEpoch: number;
    readonly producerIdBlockDelay: DelayRange;
    readonly transactionVersion: 1 | 2;
    readonly transactionMaxTimeoutMs: number;
    readonly transactionTimeoutCheckMs: number;
    readonly transactionalIdExpirationMs: number;
    readonly maxMessageBytes: number;
    readonly retentionBytes: number;
    readonly autoCreateTopics: boolean;
    readonly latency: DelayRange;
    readonly replicationDelay: DelayRange;
    readonly metadataDelay: DelayRange;
    readonly electionDelayMs: number;
    readonly sessionTimeoutMs: number;
    readonly groupMinSessionTimeoutMs: number;
    readonly groupMaxSessionTimeoutMs: number;
    readonly offsetsRetentionMs: number;
    readonly racks: readonly string[];
    readonly consumerByteRate: number;
    readonly fetchSessionSlots: number;
    readonly codecs: readonly CompressionCodec[];
}
declare class Codecs {
    #private;
    constructor(given?: readonly CompressionCodec[]);
    get loaded(): CompressionCodec[];
    isMissing(codecId: number): boolean;
    missingFor(partitions: readonly {
        readonly batch: Uint8Array;
    }[]): number[];
    load(codecId: number): Promise<void>;
    readonly decompress: (codecId: number, bytes: Buffer) => Buffer;
}
declare interface ConfigDefinition {
    readonly type: (typeof configTypes)[number];
    readonly default: string | null;
    readonly check?: (value: string, name: string) => string | null;
}
declare type Configs = ReadonlyMap<string, string>;
declare const configTypes: readonly ['unknown', 'boolean', 'string', 'int', 'short', 'long', 'double', 'list'];
declare interface ConfigValue {
    readonly name: string;
    readonly value: string | null;
    readonly source: number;
}
export declare interface ConsumedRecord extends DecodedRecord {
    readonly topic: string;
    readonly partition: number;
}
export declare class ConsumerError extends SendonceError {
    readonly name = "ConsumerError";
}
export declare interface ConsumerOptions {
    readonly groupId: string;
    readonly topics: readonly string[];
    readonly from?: 'earliest' | 'latest' | undefined;
}
declare class Controller {
    #private;
    clusterId: string;
    readonly producerIds: ProducerIdController;
    readonly configs: ClusterConfigs;
    constructor(settings: ClusterSettings, codecs: Codecs, events: EventLog, topicChanged: (topic: string) => void);
    get features(): {
        readonly epoch: number;
        readonly transactionVersion: 1 | 2;
    };
    setTransactionVersion(version: 1 | 2): void;
    register(broker: BrokerProcess): void;
    get topicNames(): string[];
    get partitionNames(): PartitionName[];
    get topicsMade(): number;
    get brokerIds(): number[];
    topic(name: string): Topic | undefined;
    topicId(topic: string): string | undefined;
    topicNameOf(topicId: string): string | undefined;
    isOtherTopic(topic: string, topicId: string | undefined): boolean;
    partition(topic: string, partition: number): Partition | undefined;
    partitionsOf(topic: string): readonly Partition[];
    membersOf(brokerId: number): PartitionMember[];
    isAvailable(brokerId: number): boolean;
    brokerKilled(brokerId: number): void;
    brokerPaused(brokerId: number): void;
    brokerStopping(brokerId: number): void;
    brokerStarted(brokerId: number): void;
    brokerResumed(brokerId: number): void;
    moveLeader(partition: Partition, brokerId?: number): void;
    uncleanElection(partition: Partition, brokerId?: number): void;
    moveTo(partition: Partition, brokerIds: readonly number[]): void;
    setTopicConfigs(name: string, configs: Configs): void;
    setBrokerConfigs(brokerId: number | null, configs: Configs): void;
    createTopic(name: string, options?: TopicOptions): void;
    createValidTopic(name: string, topic: Topic, assignments?: Assignments): void;
    hasRoomFor(partitions: number): boolean;
    createMissing(names: readonly string[]): void;
    addTopic(name: string, options: Topic, assignments?: Assignments): TopicEntry;
    addPartitions(name: string, count: number, assignments?: Assignments): void;
    deleteTopic(name: string): void;
    reformat(): void;
    addressOf(brokerId: number): {
        readonly host: string;
        readonly port: number;
    };
    rackOf(brokerId: number): string | null;
    metadata(topics: readonly string[]): ClusterMetadata;
}
export declare function createMemoryCluster(options?: MemoryClusterOptions): MemoryCluster;
declare type Decompress = (codecId: number, bytes: Buffer) => Buffer;
export declare type DelayOption = number | DelayRange;
export declare interface DelayRange {
    readonly minMs: number;
    readonly maxMs: number;
}
declare interface DescribedConfig extends ConfigValue {
    readonly type: ConfigDefinition['type'];
    readonly isReadOnly: boolean;
    readonly synonyms: readonly ConfigValue[];
}
export declare interface DumpRow {
    readonly baseOffset: number;
    readonly lastOffset: number;
    readonly count: number;
    readonly baseSequence: number;
    readonly lastSequence: number;
    readonly producerId: bigint;
    readonly producerEpoch: number;
    readonly partitionLeaderEpoch: number;
    readonly isTransactional: boolean;
    readonly isControl: boolean;
    readonly endTxnMarker?: 'COMMIT' | 'ABORT';
    readonly coordinatorEpoch?: number;
    readonly position: number;
    readonly createTime: number;
    readonly size: number;
    readonly magic: number;
    readonly compresscodec: 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd';
    readonly crc: number;
    readonly isvalid: boolean;
}
declare interface EndedTransaction {
    readonly producerId: bigint;
    readonly isCommit: boolean;
    readonly firstOffset: number;
    readonly markerOffset: number;
}
declare class EventLog {
    #private;
    constructor(nowMs: () => number);
    get kept(): readonly ClusterEvent[];
    hasListener(type: ClusterEventType): boolean;
    get counts(): ReadonlyMap<ClusterEventType, number>;
    listen(listener: ClusterEventListener, types?: readonly ClusterEventType[] | null): () => void;
    count(type: ClusterEventType): void;
    emit(body: ClusterEventBody): void;
    readonly record: RecordEvent;
}
export declare interface FaultMatch extends RequestMatch {
    readonly nth?: number | undefined;
    readonly times?: number | undefined;
}
declare interface FaultPlan {
    loseRequest: boolean;
    requestDelayMs: number;
    afterCloseMs: number | null;
    duplicateAfterMs: number | null;
    reset: 'before' | 'after' | null;
    loseReply: boolean;
    replyDelayMs: number;
    holder: ReplyHolder | null;
    kill: 'before' | 'after' | null;
    readonly answers: InjectedError[];
    wasRefused: boolean;
}
export declare interface FaultRates {
    readonly loseRequest?: number | undefined;
    readonly loseReply?: number | undefined;
    readonly delayRequest?: number | undefined;
    readonly delayReply?: number | undefined;
    readonly delayMs?: DelayOption | undefined;
    readonly duplicate?: number | undefined;
    readonly duplicateAfterMs?: DelayOption | undefined;
    readonly resetBefore?: number | undefined;
    readonly resetAfter?: number | undefined;
    readonly errorBefore?: number | undefined;
    readonly errorAfter?: number | undefined;
    readonly errorCode?: number | undefined;
}
export declare class Faults {
    #private;
    constructor(runtime: Runtime, slowDown: SlowDown);
    loseRequest(match?: FaultMatch): Required<ArmedFault>;
    loseReply(match?: FaultMatch): Required<ArmedFault>;
    delay(match: FaultMatch, by: {
        readonly requestMs?: number | undefined;
        readonly replyMs?: number | undefined;
        readonly afterCloseMs?: number | undefined;
    }): Required<ArmedFault>;
    holdReplies(match?: FaultMatch): Required<HeldReplies>;
    duplicate(match?: FaultMatch, { afterMs }?: {
        readonly afterMs?: number | undefined;
    }): Required<ArmedFault>;
    resetConnection(match?: FaultMatch, when?: When): Required<ArmedFault>;
    kill(match?: FaultMatch, when?: When): Required<ArmedFault>;
    injectError(errorCode: number, match?: FaultMatch, { when, logStartOffset, }?: {
        readonly when?: When | undefined;
        readonly logStartOffset?: bigint | undefined;
    }): Required<ArmedFault>;
    answerWith(...given: Parameters<Faults['injectError']>): Required<ArmedFault>;
    delayProducerIdBlocks(delayMs: DelayOption): void;
    delayTransactionMarkers(delayMs: DelayOption): void;
    rates(rates: FaultRates, match?: RequestMatch): void;
    releaseReplies(): void;
    clear(): void;
    plan(brokerId: number, request: unknown): FaultPlan | null;
}
declare interface FaultTarget {
    readonly topic: string;
    readonly partition: number | null;
}
export declare interface HeldReplies extends ArmedFault {
    readonly count: number;
    release(): void;
}
declare interface InjectedError {
    readonly where: FaultTarget | null;
    readonly errorCode: number;
    readonly when: 'before' | 'after';
    readonly logStartOffset: bigint;
}
declare interface LeaderAppendOptions {
    readonly topic: string;
    readonly index: number;
    readonly rules: ProfileRules;
    readonly decompress: Decompress;
}
declare interface Leadership {
    readonly leader: number;
    readonly leaderEpoch: number;
    readonly isr: readonly number[];
}
export declare interface ListenOptions {
    readonly port?: number | undefined;
    readonly host?: string | undefined;
    readonly advertisedHost?: string | undefined;
    readonly tls?: TlsOptions | undefined;
    readonly users?: Readonly<Record<string, string>> | undefined;
}
declare class LogBatch {
    #private;
    readonly header: RecordBatchHeader;
    readonly baseOffset: number;
    readonly lastOffset: number;
    readonly lastSequence: number;
    readonly appendedMs: number;
    readonly deleteHorizonMs: number | null;
    constructor(bytes: Buffer, appendedMs: number, spares?: SpareBuffers | null, deleteHorizonMs?: number | null);
    get bytes(): Buffer;
    get nextOffset(): number;
    get sizeBytes(): number;
    retain(): void;
    release(): void;
}
declare class LogCleaner {
    #private;
    constructor(partition: CleanedPartition, runtime: Runtime, decompress: Decompress);
    runDueChecks(): void;
    segmentRolled(): void;
    enforceRetention(): void;
    compact(): number;
}
declare interface LogConfig {
    readonly isCompacted: boolean;
    readonly isDeletable: boolean;
    readonly segmentBytes: number;
    readonly segmentMs: number;
    readonly retentionBytes: number;
    readonly retentionMs: number;
    readonly deleteRetentionMs: number;
    readonly minCompactionLagMs: number;
    readonly maxCompactionLagMs: number;
    readonly minCleanableDirtyRatio: number;
    readonly cleanerBackoffMs: number;
    readonly maxMessageBytes: number;
    readonly minInsyncReplicas: number;
    readonly timestampType: 'CreateTime' | 'LogAppendTime';
    readonly timestampBeforeMaxMs: number;
    readonly timestampAfterMaxMs: number;
    readonly allowsUncleanElection: boolean;
    readonly producerIdExpirationMs: number;
}
export declare class MemoryCluster {
    #private;
    readonly faults: Faults;
    transport(options?: MemoryTransportOptions): ProtocolTransport;
    listen(options?: ListenOptions): Promise<ClusterAddress>;
    broker(brokerId: number): BrokerHandle;
    partition(topic: string, partition: number): PartitionHandle;
    records<Format extends keyof RecordFormats = 'text'>(topic: string, options?: RecordsOptions<Format>): RecordFormats[Format][];
    untilConsumed(groupId: string, options?: UntilConsumedOptions): Promise<void>;
    dump(topic: string, partition: number): DumpRow[];
    createTopic(topic: string, options?: TopicOptions): void;
    deleteTopic(topic: string): void;
    addPartitions(topic: string, partitions: number): void;
    replace(): void;
    restartController(): void;
    setTransactionVersion(version: 1 | 2): void;
    consumer(options: ConsumerOptions): MemoryConsumer;
    committedOffset(groupId: string, topic: string, partition: number): number | null;
    get events(): readonly ClusterEvent[];
    get eventCounts(): Readonly<Partial<Record<ClusterEventType, number>>>;
    onEvent(listener: ClusterEventListener, types?: readonly ClusterEventType[]): () => void;
}
export declare interface MemoryClusterOptions {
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
export declare class MemoryConsumer implements AsyncIterable<ConsumedRecord>, AsyncDisposable {
    #private;
    readonly memberId: string;
    get assignment(): readonly PartitionName[];
    commit(): Promise<void>;
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
    crash(): void;
    [Symbol.asyncIterator](): AsyncIterator<ConsumedRecord, undefined, undefined>;
}
export declare interface MemoryTransportOptions {
    readonly connectTimeoutMs?: number | undefined;
    readonly requestTimeoutMs?: number | undefined;
}
export declare type NotebookBatch = ProducerBatchMetadata;
declare interface OfBatch extends OfReplica {
    readonly producerId: bigint;
    readonly producerEpoch: number;
    readonly baseSequence: number;
    readonly recordCount: number;
}
declare interface OfPartition {
    readonly topic: string;
    readonly partition: number;
}
declare interface OfReplica extends OfPartition {
    readonly brokerId: number;
}
declare interface OfRequest {
    readonly brokerId: number;
    readonly api: ApiName;
    readonly partitions: readonly OfPartition[];
}
declare class Partition {
    #private;
    readonly topic: string;
    readonly index: number;
    readonly cleaner: LogCleaner;
    constructor(members: readonly PartitionMember[], leadership: Leadership, options: PartitionOptions);
    get leadership(): Leadership;
    get members(): readonly PartitionMember[];
    get placement(): Placement;
    get assigned(): readonly number[];
    member(brokerId: number): PartitionMember | undefined;
    get leader(): PartitionMember | undefined;
    get activeReplicas(): Replica[];
    leaderKnownTo(member: PartitionMember | undefined): PartitionResult['currentLeader'];
    get shown(): PartitionMember;
    watch(watcher: () => void): () => void;
    produce(brokerId: number, sent: Uint8Array, terms: ProduceTerms, done: ProduceDone): void;
    beginVerification(brokerId: number, batch: Uint8Array, version: 1 | 2): ProducerIdentity | null;
    appendMarker(leader: PartitionMember, marker: TransactionMarker): number | null;
    decide(next: Leadership): void;
    inform(member: PartitionMember): void;
    learn(member: PartitionMember): void;
    committedRecordsMissingFrom(member: PartitionMember): number;
    moveTo(target: readonly number[], join: (brokerId: number) => PartitionMember): void;
    cancelMove(): boolean;
    end(): void;
    get hasEnded(): boolean;
    deleteRecordsBefore(offset: number): void;
}
export declare class PartitionHandle {
    #private;
    constructor(controller: Controller, topic: string, index: number, random: () => number);
    get leader(): number;
    get leaderEpoch(): number;
    get isr(): readonly number[];
    get replicas(): readonly number[];
    get highWatermark(): number;
    get lastStableOffset(): number;
    get logStartOffset(): number;
    get logEndOffset(): number;
    log(brokerId?: number, { newest }?: {
        readonly newest?: number | undefined;
    }): DumpRow[];
    batches(brokerId?: number): Buffer[];
    producerState(brokerId?: number): ProducerStateEntry[];
    rebuiltProducerState(brokerId?: number): ProducerStateEntry[];
    snapshots(brokerId?: number): number[];
    moveLeader(brokerId?: number): void;
    uncleanElection(brokerId?: number): void;
    deleteRecordsBefore(offset: number): void;
    enforceRetention(): void;
    compact(): number;
    expireProducers(): bigint[];
    forgetProducers(): void;
    loseSnapshots(brokerId?: number): void;
    damageSnapshots(brokerId?: number): void;
}
declare class PartitionLog {
    #private;
    limits: SegmentLimits;
    compactedUpTo: number;
    constructor(limits: SegmentLimits, firstOffset: number);
    get logStartOffset(): number;
    get logEndOffset(): number;
    get sizeBytes(): number;
    get segmentBaseOffsets(): number[];
    get latestLeaderEpoch(): number;
    get activeBaseOffset(): number;
    rollsFor({ sizeBytes, appendedMs }: LogBatch): boolean;
    roll(): void;
    append(batch: LogBatch): void;
    batchesFrom(offset: number): Generator<LogBatch, void, undefined>;
    batches(): Generator<LogBatch, void, undefined>;
    newestBatches(count: number): LogBatch[];
    endOfEpoch(leaderEpoch: number): {
        readonly leaderEpoch: number;
        readonly endOffset: number;
    };
    truncateTo(offset: number): LogBatch[];
    restartAt(offset: number): void;
    deleteBefore(offset: number): void;
    replace(replacements: ReadonlyMap<LogBatch, LogBatch | null>): void;
    hasExpired(retentionMs: number, nowMs: number): boolean;
    retainedFrom({ retentionBytes, retentionMs }: RetentionLimits, nowMs: number, upTo: number): number;
}
declare class PartitionMember {
    #private;
    readonly process: BrokerProcess;
    readonly replica: Replica;
    view: Leadership;
    isFetching: boolean;
    truncatedInEpoch: number;
    readonly verifications: Verifications;
    constructor(process: BrokerProcess, replica: Replica, runtime: Runtime);
    get brokerId(): number;
    get believesItLeads(): boolean;
    follows(leader: PartitionMember): boolean;
    noteFollowerEnd(brokerId: number, logEndOffset: number): void;
    followerEnd(brokerId: number): number;
    awaitReplication(requiredOffset: number, timeoutMs: number, settle: (end: AckEnd) => void): void;
    settleReplicated(): void;
    loseLeadership(): void;
    die(): void;
}
declare interface PartitionName {
    readonly topic: string;
    readonly partition: number;
}
declare interface PartitionOptions extends LeaderAppendOptions {
    readonly replicationDelay: DelayRange;
    readonly metadataDelay: DelayRange;
    readonly runtime: Runtime;
    readonly events: EventLog;
    readonly isAvailable: (brokerId: number) => boolean;
}
declare interface Placement {
    readonly replicas: readonly number[];
    readonly adding: readonly number[];
    readonly removing: readonly number[];
}
declare type ProduceDone = (result: ProducedPartition) => void;
declare type ProducedPartition = PartitionResult;
export declare interface ProducerBatchMetadata {
    readonly baseSequence: number;
    readonly lastSequence: number;
    readonly baseOffset: number;
    readonly lastOffset: number;
    readonly timestampMs: number;
}
declare class ProducerEntry {
    #private;
    transactionOffset: number | null;
    constructor(epoch: number, lastWriteMs: number);
    get epoch(): number;
    get batches(): readonly ProducerBatchMetadata[];
    get lastWriteMs(): number;
    get lastTimestampMs(): number;
    get coordinatorEpoch(): number;
    get lastOffset(): number;
    get lastSequence(): number;
    find(baseSequence: number, lastSequence: number): ProducerBatchMetadata | undefined;
    add(epoch: number, batch: ProducerBatchMetadata, writtenMs: number): void;
    mark(epoch: number, coordinatorEpoch: number, offset: number, timestampMs: number, writtenMs: number): void;
    narrow(count: number): void;
    forgetBefore(offset: number): boolean;
    copy(): ProducerEntry;
}
declare interface ProducerIdBlock {
    readonly firstId: bigint;
    readonly size: number;
}
declare interface ProducerIdBlockSource {
    requestBlock(brokerId: number, granted: (block: ProducerIdBlock) => void, lost: () => void): void;
}
declare class ProducerIdController implements ProducerIdBlockSource {
    #private;
    constructor(options: ProducerIdControllerOptions);
    requestBlock(brokerId: number, granted: (block: ProducerIdBlock) => void, lost: () => void): void;
    slowDown(blockDelay: DelayRange | null): void;
    reformat(): void;
    restart(): void;
}
declare interface ProducerIdControllerOptions {
    readonly firstId: bigint;
    readonly blockSize: number;
    readonly blockDelay: DelayRange;
    readonly runtime: Runtime;
    readonly record: RecordEvent;
}
export declare interface ProducerStateEntry {
    readonly producerId: bigint;
    readonly epoch: number;
    readonly batches: readonly ProducerBatchMetadata[];
    readonly lastWriteMs: number;
    readonly transactionOffset?: number;
}
declare interface ProduceTerms extends Pick<ProduceRequest, 'acks' | 'timeoutMs' | 'transaction'> {
    readonly isOwned?: boolean | undefined;
}
export declare type Profile = 'tutorial' | 'kafka-4' | 'redpanda';
declare interface ProfileRules {
    readonly unknownProducer: 'refuse' | 'accept';
    readonly snapshotWindow: number;
    readonly restartNarrows: boolean;
    readonly idleSince: 'write' | 'record-timestamp';
    readonly expiry: 'exact' | 'at-checks';
    readonly retentionForgets: boolean;
    readonly checksFirstOfTransaction: boolean;
}
declare type RecordEvent = (event: ClusterEventBody) => void;
export declare interface RecordFormats {
    readonly text: TextRecord;
    readonly json: TextRecord<unknown>;
    readonly bytes: ConsumedRecord;
}
export declare interface RecordsOptions<Format extends keyof RecordFormats = keyof RecordFormats> {
    readonly format?: Format | undefined;
}
declare class Replica {
    #private;
    readonly brokerId: number;
    readonly log: PartitionLog;
    readonly spares: SpareBuffers;
    highWatermark: number;
    constructor(options: ReplicaOptions);
    get config(): LogConfig;
    set config(config: LogConfig);
    get lastStableOffset(): number;
    abortedBetween(from: number, to: number): EndedTransaction[];
    isHidden({ baseOffset, header: { isControl, isTransactional, producerId } }: LogBatch): boolean;
    get snapshotOffsets(): number[];
    findProducer(producerId: bigint): ProducerEntry | undefined;
    copyState(): Map<bigint, ProducerEntry>;
    append(batch: LogBatch): boolean;
    roll(): void;
    get needsCompaction(): boolean;
    compact(decompress: Decompress): number;
    truncateTo(offset: number): LogBatch[];
    restartAt(offset: number): void;
    deleteBefore(offset: number): void;
    restart({ cleanStop }: {
        readonly cleanStop: boolean;
    }): void;
    expireProducers(): bigint[];
    forgetProducers(): void;
    loseSnapshots(): void;
    damageSnapshots(random: () => number): void;
    rebuildFromLog(): Map<bigint, ProducerEntry>;
}
declare interface ReplicaOptions {
    readonly topic: string;
    readonly partition: number;
    readonly brokerId: number;
    readonly rules: ProfileRules;
    readonly runtime: Runtime;
    readonly record: RecordEvent;
    readonly config: LogConfig;
    readonly firstOffset: number;
    readonly producerIdExpirationCheckMs: number;
}
declare interface ReplyHolder {
    hold(go: () => void): void;
}
export declare interface RequestMatch {
    readonly api?: ApiName | undefined;
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly broker?: number | undefined;
    readonly baseSequence?: number | undefined;
}
declare interface RetentionLimits {
    readonly retentionBytes: number;
    readonly retentionMs: number;
}
declare interface SegmentLimits {
    readonly segmentBytes: number;
    readonly segmentMs: number;
}
declare interface SlowDown {
    readonly producerIdBlocks: (delay: DelayRange | null) => void;
    readonly transactionMarkers: (delay: DelayRange | null) => void;
}
declare class SpareBuffers {
    #private;
    constructor(limitBytes: number);
    copyOf(bytes: Uint8Array): Buffer;
    release(copy: Buffer): void;
}
export declare interface TextRecord<Value = string> {
    readonly topic: string;
    readonly partition: number;
    readonly offset: bigint;
    readonly timestamp: number;
    readonly key: string | null;
    readonly value: Value | null;
    readonly headers: Readonly<Record<string, string | null>>;
}
declare interface Topic {
    readonly partitions: number;
    readonly replicationFactor: number;
    readonly firstOffset: number;
    readonly configs: Configs;
    readonly defaults: Configs;
}
declare interface TopicEntry {
    readonly topicId: string;
    options: Topic;
    readonly logConfigs: Map<number, LogConfig>;
    readonly partitions: Partition[];
}
declare type TopicLevels = Pick<Topic, 'configs' | 'defaults'>;
export declare interface TopicOptions {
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
declare interface TransactionFault {
    readonly errorCode: number;
    readonly reason: string;
}
declare interface TransactionMarker {
    readonly producerId: bigint;
    readonly epoch: number;
    readonly isCommit: boolean;
    readonly coordinatorEpoch: number;
}
export declare interface UntilConsumedOptions {
    readonly timeoutMs?: number | undefined;
}
declare class Verifications {
    #private;
    begin({ producerId, producerEpoch, baseSequence }: RecordBatchHeader, startsAtZero: boolean): void;
    forget(producerId: bigint): void;
    clear(): void;
    findFault(entry: ProducerEntry | undefined, header: RecordBatchHeader): TransactionFault | null;
}
export declare type When = 'before' | 'after';
export { }
