import { ClusterMetadata } from './producer-core.transport.js';
import { CompressionCodec } from './producer-core.record-batch.js';
import { DecodedRecord } from './producer-core.record-batch.js';
import { PartitionResult } from './producer-core.transport.js';
import { ProduceRequest } from './producer-core.transport.js';
import { ProducerIdentity } from './producer-core.transport.js';
import type { ProduceTransaction } from './producer-core.transport.js';
import { ProtocolTransport } from './producer-core.transport.js';
import { RecordBatchHeader } from './producer-core.record-batch.js';
import { Resolved } from './producer-core.option-reader.js';
import { Runtime } from './producer-core.transport.js';
import { SendonceError } from './producer-core.transport.js';
import type { TlsOptions } from 'node:tls';
declare type AckEnd = 'replicated' | 'timed-out' | 'not-leader';
declare interface Addition {
    readonly transactionalId: string;
    readonly identity: ProducerIdentity;
    readonly partitions: readonly PartitionName[];
    readonly isQuestion: boolean;
}
declare type ApiName = (typeof apiNames)[number];
declare const apiNames: readonly ['produce', 'initProducerId', 'metadata', 'apiVersions', 'saslHandshake', 'saslAuthenticate', 'fetch', 'listOffsets', 'offsetForLeaderEpoch', 'createTopics', 'deleteTopics', 'electLeaders', 'alterPartitionReassignments', 'listPartitionReassignments', 'findCoordinator', 'joinGroup', 'syncGroup', 'heartbeat', 'leaveGroup', 'offsetCommit', 'offsetFetch', 'offsetDelete', 'consumerGroupHeartbeat', 'consumerGroupDescribe', 'describeGroups', 'deleteGroups', 'listGroups', 'txnOffsetCommit', 'addPartitionsToTxn', 'addOffsetsToTxn', 'endTxn', 'describeTransactions', 'listTransactions', 'describeProducers', 'writeTxnMarkers'];
export declare interface ArmedFault {
    readonly strikes: number;
    cancel(): void;
}
declare type Assignment = ReadonlySet<string>;
declare type Assignments = readonly (readonly number[])[];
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
export declare class ClusterAddress implements AsyncDisposable {
    #private;
    readonly brokers: readonly string[];
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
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
    readonly type: 'request-held-back';
    readonly afterCloseMs: number;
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
} | {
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
} | {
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
    readonly isOwned?: boolean;
} | {
    readonly api: 'initProducerId';
    readonly transactional?: {
        readonly transactionalId: string;
        readonly timeoutMs: number;
        readonly identity: ProducerIdentity | null;
    };
} | {
    readonly api: 'metadata';
    readonly topics: readonly string[];
    readonly mayCreate?: boolean;
} | OfConnection | {
    readonly api: 'fetch';
    readonly fetch: FetchRequest;
} | {
    readonly api: 'listOffsets';
    readonly partitions: readonly OffsetQuery[];
    readonly isReadCommitted: boolean;
} | {
    readonly api: 'offsetForLeaderEpoch';
    readonly partitions: readonly EpochQuery[];
} | {
    readonly api: 'createTopics';
    readonly topics: readonly NewTopic[];
    readonly validateOnly: boolean;
} | {
    readonly api: 'deleteTopics';
    readonly topics: readonly string[];
} | {
    readonly api: 'electLeaders';
    readonly partitions: readonly PartitionName[];
    readonly isUnclean: boolean;
}
| {
    readonly api: 'alterPartitionReassignments';
    readonly partitions: readonly NewPlace[];
    readonly mayResize: boolean;
} | {
    readonly api: 'listPartitionReassignments';
    readonly partitions: readonly PartitionName[];
} | {
    readonly api: 'findCoordinator';
    readonly of: 'group' | 'transaction';
    readonly ids: readonly string[];
} | {
    readonly api: GroupApiName;
    readonly groups: readonly GroupRequest[];
} | {
    readonly api: 'listGroups';
} | {
    readonly api: TransactionApiName;
    readonly transaction: TransactionRequest;
} | {
    readonly api: 'describeProducers';
    readonly partitions: readonly PartitionName[];
} | {
    readonly api: 'writeTxnMarkers';
    readonly markers: readonly MarkerRequest[];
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
declare interface CommitRequest extends MemberIdentity {
    readonly generation: number;
    readonly offsets: readonly OffsetToCommit[];
    readonly isOld: boolean;
    readonly retentionMs: number;
    readonly transaction?: ProduceTransaction & {
        readonly identity: ProducerIdentity;
    };
}
declare type ConnectionApiName = 'apiVersions' | 'saslHandshake' | 'saslAuthenticate';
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
    readonly producerIds: ProducerIdController;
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
    topicId(topic: string): string | undefined;
    topicNameOf(topicId: string): string | undefined;
    checkNewTopic(name: string, options: TopicOptions): Topic;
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
    createTopic(name: string, options?: TopicOptions, assignments?: Assignments): Topic;
    hasRoomFor(partitions: number): boolean;
    createMissing(names: readonly string[]): void;
    addTopic(name: string, options: Topic, assignments?: Assignments): TopicEntry;
    addPartitions(name: string, count: number): void;
    deleteTopic(name: string): void;
    addressOf(brokerId: number): {
        readonly host: string;
        readonly port: number;
    };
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
declare interface EpochQuery extends PartitionInTerm {
    readonly leaderEpoch: number;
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
    loseRequest(match?: FaultMatch): ArmedFault;
    loseReply(match?: FaultMatch): ArmedFault;
    delay(match: FaultMatch, by: {
        readonly requestMs?: number | undefined;
        readonly replyMs?: number | undefined;
        readonly afterCloseMs?: number | undefined;
    }): ArmedFault;
    holdReplies(match?: FaultMatch): HeldReplies;
    duplicate(match?: FaultMatch, { afterMs }?: {
        readonly afterMs?: number | undefined;
    }): ArmedFault;
    resetConnection(match?: FaultMatch, when?: When): ArmedFault;
    kill(match?: FaultMatch, when?: When): ArmedFault;
    answerWith(errorCode: number, match?: FaultMatch, { when, logStartOffset, }?: {
        readonly when?: When | undefined;
        readonly logStartOffset?: bigint | undefined;
    }): ArmedFault;
    delayProducerIdBlocks(delayMs: DelayOption): void;
    delayTransactionMarkers(delayMs: DelayOption): void;
    rates(rates: FaultRates, match?: RequestMatch): void;
    releaseReplies(): void;
    clear(): void;
    plan(brokerId: number, request: ClusterRequest): FaultPlan | null;
}
declare interface FaultTarget {
    readonly topic: string;
    readonly partition: number | null;
}
declare interface FetchRequest {
    readonly minBytes: number;
    readonly maxWaitMs: number;
    readonly maxBytes: number;
    readonly isReadCommitted: boolean;
    readonly partitions: readonly (PartitionInTerm & {
        readonly fetchOffset: number;
        readonly maxBytes: number;
    })[];
}
declare type GroupApiName = 'joinGroup' | 'syncGroup' | 'heartbeat' | 'leaveGroup' | 'offsetCommit' | 'offsetFetch' | 'offsetDelete' | 'consumerGroupHeartbeat' | 'consumerGroupDescribe' | 'describeGroups' | 'deleteGroups' | 'txnOffsetCommit';
declare interface GroupProtocol {
    readonly name: string;
    readonly metadata: Uint8Array;
}
declare type GroupRequest = {
    readonly groupId: string;
} & ({
    readonly kind: 'consumerHeartbeat';
    readonly heartbeat: HeartbeatRequest;
} | {
    readonly kind: 'join';
    readonly join: JoinRequest;
} | {
    readonly kind: 'sync';
    readonly sync: SyncRequest;
} | {
    readonly kind: 'heartbeat';
    readonly identity: MemberIdentity;
    readonly generation: number;
} | {
    readonly kind: 'leave';
    readonly members: readonly MemberIdentity[];
} | {
    readonly kind: 'commit';
    readonly commit: CommitRequest;
} | {
    readonly kind: 'committed';
    readonly memberId: string | null;
    readonly memberEpoch: number;
    readonly partitions: readonly PartitionName[] | null;
    readonly isStable: boolean;
} | {
    readonly kind: 'describeConsumer' | 'describeClassic' | 'delete';
} | {
    readonly kind: 'deleteOffsets';
    readonly partitions: readonly PartitionName[];
});
declare interface HeartbeatRequest {
    readonly memberId: string;
    readonly memberEpoch: number;
    readonly instanceId: string | null;
    readonly rackId: string | null;
    readonly clientId: string;
    readonly rebalanceTimeoutMs: number;
    readonly topics: readonly string[] | null;
    readonly regex: string | null;
    readonly assignor: string | null;
    readonly owned: Assignment | null;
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
declare interface JoinRequest extends MemberIdentity {
    readonly clientId: string;
    readonly needsId: boolean;
    readonly canSkipAssignment: boolean;
    readonly sessionTimeoutMs: number;
    readonly rebalanceTimeoutMs: number;
    readonly protocolType: string;
    readonly protocols: readonly GroupProtocol[];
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
    constructor(bytes: Buffer, appendedMs: number, spares?: SpareBuffers | null);
    get bytes(): Buffer;
    get nextOffset(): number;
    get sizeBytes(): number;
    retain(): void;
    release(): void;
}
declare interface MarkerRequest {
    readonly marker: TransactionMarker;
    readonly partitions: readonly PartitionName[];
}
declare interface MemberIdentity {
    readonly memberId: string;
    readonly instanceId: string | null;
}
export declare class MemoryCluster {
    #private;
    readonly faults: Faults;
    transport(options?: MemoryTransportOptions): ProtocolTransport;
    listen(options?: ListenOptions): Promise<ClusterAddress>;
    broker(brokerId: number): BrokerHandle;
    partition(topic: string, partition: number): PartitionHandle;
    dump(topic: string, partition: number): DumpRow[];
    createTopic(topic: string, options?: TopicOptions): void;
    deleteTopic(topic: string): void;
    addPartitions(topic: string, partitions: number): void;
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
declare interface NewPlace extends PartitionName {
    readonly replicas: readonly number[] | null;
}
declare interface NewTopic {
    readonly topic: string;
    readonly options: TopicOptions;
    readonly assignments: readonly {
        readonly partition: number;
        readonly brokerIds: readonly number[];
    }[];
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
declare type OfConnection = {
    [K in ConnectionApiName]: {
        readonly api: K;
    };
}[ConnectionApiName];
declare interface OffsetQuery extends PartitionInTerm {
    readonly timestampMs: number;
}
declare interface OffsetToCommit extends PartitionName {
    readonly offset: number;
    readonly leaderEpoch: number;
    readonly metadata: string;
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
    constructor(members: readonly PartitionMember[], leadership: Leadership, options: PartitionOptions);
    get leadership(): Leadership;
    get members(): readonly PartitionMember[];
    get placement(): Placement;
    get assigned(): readonly number[];
    member(brokerId: number): PartitionMember | undefined;
    get leader(): PartitionMember | undefined;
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
    expireProducers(): bigint[];
    forgetProducers(): void;
    loseSnapshots(brokerId?: number): void;
    damageSnapshots(brokerId?: number): void;
}
declare interface PartitionInTerm extends PartitionName {
    readonly currentLeaderEpoch: number;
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
declare interface Placement {
    readonly replicas: readonly number[];
    readonly adding: readonly number[];
    readonly removing: readonly number[];
}
declare type ProduceDone = (result: PartitionResult) => void;
declare class ProducerEntry {
    #private;
    transactionOffset: number | null;
    constructor(epoch: number, lastWriteMs: number);
    get epoch(): number;
    get batches(): readonly NotebookBatch[];
    get lastWriteMs(): number;
    get lastTimestampMs(): number;
    get coordinatorEpoch(): number;
    get lastOffset(): number;
    get lastSequence(): number;
    find(baseSequence: number, lastSequence: number): NotebookBatch | undefined;
    add(epoch: number, batch: NotebookBatch, writtenMs: number): void;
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
    readonly transactionOffset?: number;
}
declare interface ProduceTerms extends Pick<ProduceRequest, 'acks' | 'timeoutMs' | 'transaction'> {
    readonly isOwned?: boolean | undefined;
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
    readonly spares: SpareBuffers;
    highWatermark: number;
    constructor(options: ReplicaOptions);
    get lastStableOffset(): number;
    abortedBetween(from: number, to: number): EndedTransaction[];
    isAborted({ baseOffset, header: { isTransactional, producerId } }: LogBatch): boolean;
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
declare interface SyncRequest extends MemberIdentity {
    readonly generation: number;
    readonly protocolType: string | null;
    readonly protocol: string | null;
    readonly assignments: readonly {
        readonly memberId: string;
        readonly assignment: Uint8Array;
    }[];
}
declare type Topic = Resolved<TopicOptions>;
declare interface TopicEntry {
    readonly topicId: string;
    readonly options: Topic;
    readonly partitions: Partition[];
}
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
}
declare type TransactionApiName = 'addPartitionsToTxn' | 'addOffsetsToTxn' | 'endTxn' | 'describeTransactions' | 'listTransactions';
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
declare type TransactionRequest = {
    readonly kind: 'add';
    readonly additions: readonly Addition[];
    readonly version: TransactionVersion;
} | {
    readonly kind: 'add-offsets';
    readonly transactionalId: string;
    readonly identity: ProducerIdentity;
    readonly groupId: string;
} | {
    readonly kind: 'end';
    readonly transactionalId: string;
    readonly identity: ProducerIdentity;
    readonly isCommit: boolean;
    readonly version: TransactionVersion;
} | {
    readonly kind: 'describe';
    readonly transactionalIds: readonly string[];
} | {
    readonly kind: 'list';
};
declare type TransactionVersion = 1 | 2;
declare class Verifications {
    #private;
    begin({ producerId, producerEpoch, baseSequence }: RecordBatchHeader, startsAtZero: boolean): void;
    forget(producerId: bigint): void;
    clear(): void;
    findFault(entry: ProducerEntry | undefined, header: RecordBatchHeader): TransactionFault | null;
}
export declare type When = 'before' | 'after';
export { }
