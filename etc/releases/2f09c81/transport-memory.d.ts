import { Acks } from './producer-core.transport.js';
import { ClusterMetadata } from './producer-core.transport.js';
import { CompressionCodec } from './producer-core.record-batch.js';
import { DecodedRecord } from './producer-core.record-batch.js';
import { PartitionResult } from './producer-core.transport.js';
import type { ProduceRequest } from './producer-core.transport.js';
import { RecordBatchHeader } from './producer-core.record-batch.js';
import { Runtime } from './producer-core.transport.js';
import { SendonceError } from './producer-core.transport.js';
import { Transport } from './producer-core.transport.js';
declare type AckEnd = 'replicated' | 'timed-out' | 'not-leader';
declare type ApiName = 'produce' | 'initProducerId' | 'metadata';
export declare interface ArmedFault {
    readonly strikes: number;
    cancel(): void;
}
declare interface BatchCheckOptions {
    readonly maxMessageBytes: number;
    readonly decompress: Decompress;
}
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
export declare type ClusterEvent = {
    readonly atMs: number;
} & ClusterEventBody;
declare type ClusterEventBody = ({
    readonly type: 'request-lost';
} & OfRequest) | ({
    readonly type: 'reply-lost';
} & OfRequest) | ({
    readonly type: 'request-delayed';
    readonly delayMs: number;
} & OfRequest) | ({
    readonly type: 'reply-delayed';
    readonly delayMs: number;
} & OfRequest) | ({
    readonly type: 'request-duplicated';
    readonly afterMs: number;
} & OfRequest) | ({
    readonly type: 'connection-reset';
    readonly when: 'before' | 'after';
} & OfRequest) | ({
    readonly type: 'error-injected';
    readonly errorCode: number;
    readonly when: 'before' | 'after';
} & OfRequest) | {
    readonly type: 'connection-opened';
    readonly brokerId: number;
} | ({
    readonly type: 'request-sent';
} & OfRequest) | {
    readonly type: 'request-timed-out';
    readonly brokerId: number;
    readonly api: OfRequest['api'];
} | {
    readonly type: 'broker-killed';
    readonly brokerId: number;
} | {
    readonly type: 'broker-stopped';
    readonly brokerId: number;
} | {
    readonly type: 'broker-started';
    readonly brokerId: number;
} | {
    readonly type: 'broker-paused';
    readonly brokerId: number;
} | {
    readonly type: 'broker-resumed';
    readonly brokerId: number;
} | {
    readonly type: 'broker-fenced';
    readonly brokerId: number;
} | {
    readonly type: 'producer-id-block';
    readonly brokerId: number;
    readonly firstId: bigint;
    readonly size: number;
} | {
    readonly type: 'controller-restarted';
} | {
    readonly type: 'topic-created';
    readonly topic: string;
    readonly topicId: string;
    readonly partitions: number;
} | {
    readonly type: 'topic-deleted';
    readonly topic: string;
    readonly topicId: string;
} | {
    readonly type: 'partitions-added';
    readonly topic: string;
    readonly partitions: number;
} | ({
    readonly type: 'leader-elected';
    readonly leader: number;
    readonly leaderEpoch: number;
} & OfPartition) | ({
    readonly type: 'partition-offline';
} & OfPartition) | ({
    readonly type: 'isr-shrunk';
    readonly isr: readonly number[];
} & OfReplica) | ({
    readonly type: 'isr-expanded';
    readonly isr: readonly number[];
} & OfReplica) | ({
    readonly type: 'log-truncated';
    readonly toOffset: number;
    readonly recordsRemoved: number;
} & OfReplica) | ({
    readonly type: 'unclean-election';
    readonly leader: number;
    readonly logEndOffset: number;
    readonly recordsLost: number;
} & OfPartition) | ({
    readonly type: 'records-deleted';
    readonly logStartOffset: number;
} & OfPartition) | ({
    readonly type: 'snapshot-refused';
    readonly offset: number;
    readonly reason: string;
} & OfReplica) | ({
    readonly type: 'producer-forgotten';
    readonly producerId: bigint;
    readonly reason: 'idle' | 'retention';
} & OfReplica) | ({
    readonly type: 'batch-stored';
    readonly baseOffset: number;
} & OfBatch) | ({
    readonly type: 'batch-recognised';
    readonly baseOffset: number;
} & OfBatch) | ({
    readonly type: 'batch-refused';
    readonly errorCode: number;
    readonly reason: string;
    readonly expectedSequence: number | null;
} & OfBatch) | ({
    readonly type: 'batch-damaged';
    readonly errorCode: number;
    readonly reason: string;
} & OfReplica) | {
    readonly type: 'group-rebalanced';
    readonly groupId: string;
    readonly generation: number;
    readonly members: readonly string[];
} | ({
    readonly type: 'consumer-position-reset';
    readonly groupId: string;
    readonly fromOffset: number;
    readonly toOffset: number;
} & OfPartition);
export declare type ClusterEventListener = (event: ClusterEvent) => void;
export declare type ClusterEventType = ClusterEventBody['type'];
declare type ClusterRequest = {
    readonly api: 'produce';
    readonly produce: ProduceRequest;
} | {
    readonly api: 'initProducerId';
} | {
    readonly api: 'metadata';
    readonly topics: readonly string[];
};
declare interface ClusterSettings {
    readonly brokers: number;
    readonly topics: ReadonlyMap<string, Topic>;
    readonly runtime: Runtime;
    readonly profile: Profile;
    readonly topicIds: boolean;
    readonly producerIdExpirationMs: number;
    readonly producerIdExpirationCheckMs: number;
    readonly producerIdBlockSize: number;
    readonly firstProducerId: number;
    readonly producerIdBlockDelay: DelayRange;
    readonly maxMessageBytes: number;
    readonly latency: DelayRange;
    readonly replicationDelay: DelayRange;
    readonly metadataDelay: DelayRange;
    readonly electionDelayMs: number;
    readonly sessionTimeoutMs: number;
    readonly codecs: readonly CompressionCodec[];
}
declare class Codecs {
    #private;
    constructor(given?: readonly CompressionCodec[]);
    get loaded(): CompressionCodec[];
    isMissing(codecId: number): boolean;
    missingFor(request: ClusterRequest): number[];
    load(codecId: number): Promise<void>;
    readonly decompress: (codecId: number, bytes: Buffer) => Buffer;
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
    readonly from?: 'earliest' | 'latest';
}
declare class Controller {
    #private;
    readonly producerIds: ProducerIdController;
    constructor(settings: ClusterSettings, codecs: Codecs, events: EventLog);
    register(broker: BrokerProcess): void;
    get topicNames(): string[];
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
    createTopic(name: string, options?: TopicOptions): void;
    addTopic(name: string, options: Topic): TopicEntry;
    addPartitions(name: string, partitions: number): void;
    deleteTopic(name: string): void;
    metadata(topics: readonly string[]): ClusterMetadata;
}
export declare function createMemoryCluster(options?: MemoryClusterOptions): MemoryCluster;
declare type Decompress = (codecId: number, bytes: Buffer) => Buffer;
export declare type DelayOption = number | DelayRange;
export declare interface DelayRange {
    readonly minMs: number;
    readonly maxMs: number;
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
    readonly position: number;
    readonly createTime: number;
    readonly size: number;
    readonly magic: number;
    readonly compresscodec: 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd';
    readonly crc: number;
    readonly isvalid: boolean;
}
declare class EventLog {
    #private;
    constructor(nowMs: () => number);
    get kept(): readonly ClusterEvent[];
    get hasListeners(): boolean;
    get counts(): ReadonlyMap<ClusterEventType, number>;
    listen(listener: ClusterEventListener): () => void;
    count(type: ClusterEventType): void;
    tell(body: ClusterEventBody): void;
    readonly record: RecordEvent;
}
export declare interface FaultMatch {
    readonly api?: ApiName;
    readonly topic?: string;
    readonly partition?: number;
    readonly broker?: number;
    readonly baseSequence?: number;
    readonly nth?: number;
    readonly times?: number;
}
declare interface FaultPlan {
    loseRequest: boolean;
    requestDelayMs: number;
    duplicateAfterMs: number | null;
    reset: 'before' | 'after' | null;
    loseReply: boolean;
    replyDelayMs: number;
    holder: ReplyHolder | null;
    kill: 'before' | 'after' | null;
    readonly answers: InjectedAnswer[];
}
export declare interface FaultRates {
    readonly loseRequest?: number;
    readonly loseReply?: number;
    readonly delayRequest?: number;
    readonly delayReply?: number;
    readonly delayMs?: DelayOption;
    readonly duplicate?: number;
    readonly duplicateAfterMs?: DelayOption;
    readonly resetBefore?: number;
    readonly resetAfter?: number;
}
export declare class Faults {
    #private;
    constructor(runtime: Runtime, slowProducerIds: (delay: DelayRange | null) => void);
    loseRequest(match?: FaultMatch): ArmedFault;
    loseReply(match?: FaultMatch): ArmedFault;
    delay(match: FaultMatch, by: {
        readonly requestMs?: number;
        readonly replyMs?: number;
    }): ArmedFault;
    holdReplies(match?: FaultMatch): HeldReplies;
    duplicate(match?: FaultMatch, { afterMs }?: {
        readonly afterMs?: number;
    }): ArmedFault;
    resetConnection(match?: FaultMatch, when?: When): ArmedFault;
    kill(match?: FaultMatch, when?: When): ArmedFault;
    answerWith(errorCode: number, match?: FaultMatch, { when, logStartOffset }?: {
        readonly when?: When;
        readonly logStartOffset?: bigint;
    }): ArmedFault;
    delayProducerIdBlocks(delayMs: DelayOption): void;
    rates(rates: FaultRates): void;
    clear(): void;
    plan(brokerId: number, request: ClusterRequest): FaultPlan | null;
}
export declare interface HeldReplies extends ArmedFault {
    readonly count: number;
    release(): void;
}
declare interface InjectedAnswer {
    readonly where: Struck | null;
    readonly errorCode: number;
    readonly when: 'before' | 'after';
    readonly logStartOffset: bigint;
}
declare interface LeaderAppendOptions extends BatchCheckOptions {
    readonly rules: ProfileRules;
    readonly timestampType: 'CreateTime' | 'LogAppendTime';
}
declare interface Leadership {
    readonly leader: number;
    readonly leaderEpoch: number;
    readonly isr: readonly number[];
}
declare class LogBatch {
    readonly bytes: Buffer;
    readonly header: RecordBatchHeader;
    readonly baseOffset: number;
    readonly lastOffset: number;
    readonly lastSequence: number;
    readonly appendedMs: number;
    constructor(bytes: Buffer, appendedMs: number);
    get nextOffset(): number;
    get sizeBytes(): number;
}
export declare class MemoryCluster {
    #private;
    readonly faults: Faults;
    transport(options?: MemoryTransportOptions): Transport;
    broker(brokerId: number): BrokerHandle;
    partition(topic: string, partition: number): PartitionHandle;
    dump(topic: string, partition: number): DumpRow[];
    createTopic(topic: string, options?: TopicOptions): void;
    deleteTopic(topic: string): void;
    addPartitions(topic: string, partitions: number): void;
    restartController(): void;
    consumer(options: ConsumerOptions): MemoryConsumer;
    committedOffset(groupId: string, topic: string, partition: number): number | null;
    get events(): readonly ClusterEvent[];
    get eventCounts(): Readonly<Partial<Record<ClusterEventType, number>>>;
    onEvent(listener: ClusterEventListener): () => void;
}
export declare interface MemoryClusterOptions {
    readonly brokers?: number;
    readonly topics?: Readonly<Record<string, TopicOptions>>;
    readonly runtime?: Runtime;
    readonly seed?: number;
    readonly profile?: Profile;
    readonly topicIds?: boolean;
    readonly producerIdExpirationMs?: number;
    readonly producerIdExpirationCheckMs?: number;
    readonly producerIdBlockSize?: number;
    readonly firstProducerId?: number;
    readonly producerIdBlockDelayMs?: DelayOption;
    readonly maxMessageBytes?: number;
    readonly latencyMs?: DelayOption;
    readonly replicationDelayMs?: DelayOption;
    readonly metadataDelayMs?: DelayOption;
    readonly electionDelayMs?: number;
    readonly sessionTimeoutMs?: number;
    readonly codecs?: readonly CompressionCodec[];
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
    readonly connectTimeoutMs?: number;
    readonly requestTimeoutMs?: number;
}
export declare interface NotebookBatch {
    readonly baseSequence: number;
    readonly lastSequence: number;
    readonly baseOffset: number;
    readonly lastOffset: number;
    readonly timestampMs: number;
}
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
    readonly api: 'produce' | 'initProducerId' | 'metadata';
    readonly partitions: readonly OfPartition[];
}
declare class Partition {
    #private;
    readonly topic: string;
    readonly index: number;
    readonly members: readonly PartitionMember[];
    constructor(members: readonly PartitionMember[], leadership: Leadership, options: PartitionOptions);
    get leadership(): Leadership;
    get assigned(): number[];
    member(brokerId: number): PartitionMember | undefined;
    get leader(): PartitionMember | undefined;
    get shown(): PartitionMember;
    watch(watcher: () => void): () => void;
    produce(brokerId: number, sent: Uint8Array, acks: Acks, timeoutMs: number, done: ProduceDone): void;
    decide(next: Leadership): void;
    inform(member: PartitionMember): void;
    learn(member: PartitionMember): void;
    committedRecordsMissingFrom(member: PartitionMember): number;
    end(): void;
    deleteRecordsBefore(offset: number): void;
    enforceRetention(): void;
}
export declare class PartitionHandle {
    #private;
    constructor(controller: Controller, topic: string, index: number, random: () => number);
    get leader(): number;
    get leaderEpoch(): number;
    get isr(): readonly number[];
    get replicas(): readonly number[];
    get highWatermark(): number;
    get logStartOffset(): number;
    get logEndOffset(): number;
    log(brokerId?: number, { newest }?: {
        readonly newest?: number;
    }): DumpRow[];
    batches(brokerId?: number): Buffer[];
    producerState(brokerId?: number): ProducerStateEntry[];
    rebuiltProducerState(brokerId?: number): ProducerStateEntry[];
    snapshots(brokerId?: number): number[];
    moveLeader(brokerId?: number): void;
    uncleanElection(brokerId?: number): void;
    deleteRecordsBefore(offset: number): void;
    enforceRetention(): void;
    expireProducers(): bigint[];
    forgetProducers(): void;
    loseSnapshots(brokerId?: number): void;
    damageSnapshots(brokerId?: number): void;
}
declare class PartitionLog {
    #private;
    constructor({ segmentBytes, firstOffset }: {
        readonly segmentBytes: number;
        readonly firstOffset: number;
    });
    get logStartOffset(): number;
    get logEndOffset(): number;
    get sizeBytes(): number;
    get segmentBaseOffsets(): number[];
    get latestLeaderEpoch(): number;
    rollsFor(sizeBytes: number): boolean;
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
    retainedFrom({ retentionBytes, retentionMs }: RetentionLimits, nowMs: number, upTo: number): number;
}
declare class PartitionMember {
    #private;
    readonly process: BrokerProcess;
    readonly replica: Replica;
    view: Leadership;
    isFetching: boolean;
    truncatedInEpoch: number;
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
declare interface PartitionOptions extends Pick<LeaderAppendOptions, 'rules' | 'timestampType' | 'maxMessageBytes' | 'decompress'>, RetentionLimits {
    readonly topic: string;
    readonly index: number;
    readonly minInsyncReplicas: number;
    readonly replicationDelay: DelayRange;
    readonly metadataDelay: DelayRange;
    readonly runtime: Runtime;
    readonly events: EventLog;
    readonly isAvailable: (brokerId: number) => boolean;
}
declare type ProduceDone = (result: PartitionResult) => void;
declare class ProducerEntry {
    #private;
    constructor(epoch: number, lastWriteMs: number);
    get epoch(): number;
    get batches(): readonly NotebookBatch[];
    get lastWriteMs(): number;
    get lastSequence(): number;
    get last(): NotebookBatch;
    find(baseSequence: number, lastSequence: number): NotebookBatch | undefined;
    add(epoch: number, batch: NotebookBatch, writtenMs: number): void;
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
    readonly batches: readonly NotebookBatch[];
    readonly lastWriteMs: number;
}
export declare type Profile = 'tutorial' | 'kafka-4';
declare interface ProfileRules {
    readonly unknownProducer: 'refuse' | 'accept';
    readonly snapshotWindow: number;
    readonly restartNarrows: boolean;
    readonly idleSince: 'write' | 'record-timestamp';
    readonly expiry: 'exact' | 'at-checks';
    readonly retentionForgets: boolean;
}
declare type RecordEvent = (event: ClusterEventBody) => void;
declare class Replica {
    #private;
    readonly brokerId: number;
    readonly log: PartitionLog;
    highWatermark: number;
    constructor(options: ReplicaOptions);
    get snapshotOffsets(): number[];
    findProducer(producerId: bigint): ProducerEntry | undefined;
    copyState(): Map<bigint, ProducerEntry>;
    append(batch: LogBatch): boolean;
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
    readonly segmentBytes: number;
    readonly firstOffset: number;
    readonly producerIdExpirationMs: number;
    readonly producerIdExpirationCheckMs: number;
}
declare interface ReplyHolder {
    hold(go: () => void): void;
}
declare interface RetentionLimits {
    readonly retentionBytes: number;
    readonly retentionMs: number;
}
declare interface Struck {
    readonly topic: string;
    readonly partition: number | null;
}
declare type Topic = {
    readonly [K in keyof TopicOptions]-?: TopicOptions[K];
};
declare interface TopicEntry {
    readonly topicId: string;
    readonly options: Topic;
    readonly partitions: Partition[];
}
export declare interface TopicOptions {
    readonly partitions?: number;
    readonly replicationFactor?: number;
    readonly minInsyncReplicas?: number;
    readonly segmentBytes?: number;
    readonly retentionBytes?: number;
    readonly retentionMs?: number;
    readonly timestampType?: 'CreateTime' | 'LogAppendTime';
    readonly maxMessageBytes?: number;
    readonly firstOffset?: number;
}
export declare type When = 'before' | 'after';
export { }
