import { Api } from './kafka-protocol.js';
import type { ClusterMetadata } from './kafka-protocol.transport.js';
import { Command } from 'commander';
import { DecodedRecord } from './kafka-protocol.record-batch.js';
import { Fields } from './kafka-protocol.js';
import { Given } from './kafka-protocol.js';
import type { KafkaTransportOptions } from './transport-kafka.js';
import type { ProtocolRequestOptions } from './kafka-protocol.transport.js';
import type { ProtocolResponse } from './kafka-protocol.transport.js';
import type { ProtocolTransport } from './kafka-protocol.transport.js';
import { Runtime } from './kafka-protocol.common.js';
import { ValueOf } from './kafka-protocol.js';
import type { Writable } from 'node:stream';
export declare function addresseeOf(record: Content & Pick<ConsumerMessage, 'headers'>): string | null;
export declare function alignedRows(rows: readonly (readonly string[])[], widths?: number[]): string[];
declare interface Batch {
    readonly type: 'replayed' | 'discarded';
    readonly atMs: number;
    readonly partition: number;
    readonly letters: readonly (readonly [offset: number, timestamp: number, to: Destination | null])[];
}
export declare interface Blockage {
    readonly cause: string;
    readonly code: string | null;
    readonly offset: number;
    readonly sinceMs: number;
}
export declare function blockageIn(metadata: string | null): Blockage | null;
export declare type CallLookup = (letters: readonly ConsumerMessage[], report: (line: string) => void) => Promise<readonly (readonly {
    readonly json: object;
    readonly line: string;
}[])[]>;
declare class ClusterView {
    #private;
    brokers: ClusterMetadata['brokers'];
    constructor(transport: ProtocolTransport, topics: readonly string[]);
    onUpdate(listener: () => void): void;
    get clusterId(): string | undefined;
    refresh(): Promise<void>;
    refreshAfterNow(): Promise<void>;
    subscribe(topics: readonly string[], created: readonly string[]): void;
    watch(groupTopics: Iterable<string>): void;
    leaderOf(partition: TopicPartition): number;
    leaderAndEpochOf({ topic, partition }: TopicPartition): Leader;
    noteFailures(partition: TopicPartition, failures: number): void;
    topicIdOf(topic: string): string | undefined;
    incarnationOf(topic: string): Incarnation | undefined;
    noteRecreated(topic: string, isMoved?: boolean): void;
    isSubscribed(topic: string): boolean;
    isFollowed(topic: string): boolean;
    isMissing(topic: string): boolean;
    firstCountOf(topic: string): number | undefined;
    topicNameOf(topicId: string): string | undefined;
    isForbidden(topic: string): boolean;
    faultOf(topic: string): string | null;
    get faults(): readonly {
        readonly topic: string;
        readonly fault: string | null;
    }[];
    get partitionCounts(): ReadonlyMap<string, number>;
    partitionsOf(topic: string): TopicPartition[];
    countPartitions(topics: readonly string[], wait?: Wait): Promise<ReadonlyMap<string, number>>;
}
declare interface CommitCount {
    readonly series: number;
    readonly count: number;
}
export declare type ConfiguredKafka = Partial<KafkaTransportOptions> & {
    readonly propertiesFile?: string | undefined;
};
export declare interface Connection {
    readonly options: KafkaTransportOptions;
    createTransport(more?: Pick<KafkaTransportOptions, 'onRequest'>): ProtocolTransport;
}
export declare type ConnectionFlags = {
    readonly [Flag in keyof typeof connectionFlags]?: string | boolean | undefined;
};
export declare const connectionFlags: {
    readonly brokers: {
        readonly type: 'string';
    };
    readonly 'properties-file': {
        readonly type: 'string';
    };
    readonly ssl: {
        readonly type: 'boolean';
    };
    readonly 'ssl-ca': {
        readonly type: 'string';
    };
    readonly 'ssl-cert': {
        readonly type: 'string';
    };
    readonly 'ssl-key': {
        readonly type: 'string';
    };
    readonly 'ssl-passphrase': {
        readonly type: 'string';
    };
    readonly 'sasl-mechanism': {
        readonly type: 'string';
    };
    readonly 'sasl-username': {
        readonly type: 'string';
    };
    readonly 'sasl-password': {
        readonly type: 'string';
    };
    readonly 'sasl-token': {
        readonly type: 'string';
    };
    readonly 'unencrypted-credentials-to': {
        readonly type: 'string';
    };
};
export declare function connectionOf(flags: ConnectionFlags, environment: Environment, clientId: string, configured?: ConfiguredKafka): Promise<Connection>;
export declare const connectionUsage = "Kafka; each option is also read from the environment, --sasl-password as KAFKA_SASL_PASSWORD:\n  --brokers LIST                      host:port, separated by commas.\n  --properties-file FILE              Java or librdkafka client properties.\n  --ssl                               Use TLS. The next four imply it.\n  --ssl-ca, --ssl-cert, --ssl-key     A PEM file, or PEM text.\n  --ssl-passphrase TEXT\n  --sasl-mechanism NAME               plain, scram-sha-256, scram-sha-512 or oauthbearer.\n  --sasl-username, --sasl-password    Prefer the environment: other users can see a command line.\n  --sasl-token TEXT                   For oauthbearer.\n  --unencrypted-credentials-to HOSTS  Hosts that may receive a password or token without TLS.";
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
declare type Content = Pick<ConsumerMessage, 'topic' | 'key' | 'value'>;
export declare interface Crashes {
    readonly starts: number;
    readonly byOffset: ReadonlyMap<number, number>;
}
export declare const crashesBeforeFailure = 3;
export declare function crashesIn(metadata: string | null | undefined, committed: number): Crashes | null;
export declare interface DeadLetter extends MoveReason {
    readonly topic: string;
    readonly partition: number;
    readonly offset: string;
    readonly time: string | null;
    readonly origin: {
        readonly topic: string;
        readonly partition: number | null;
        readonly offset: string | null;
    } | null;
    readonly key: JsonBytes;
    readonly value: JsonBytes;
    readonly headers: readonly (readonly [name: string, value: JsonBytes])[];
}
export declare function deadLetterOf(message: ConsumerMessage): DeadLetter;
export declare class DeadLetterTopic {
    #private;
    readonly letters: TopicReader;
    readonly log: TopicReader;
    constructor(access: KafkaAccess, topic: string, groupId?: string);
    get hasLog(): boolean;
    get isMarked(): boolean;
    get mirroredMetadata(): string | null;
    get gap(): string | null;
    get group(): GroupMetadata;
    resolutions({ isStable }?: {
        isStable?: boolean | undefined;
    }): Promise<Resolutions>;
    mirrorNotice(resolutions: Resolutions): Promise<string | null>;
    open(resolutions: Resolutions): AsyncGenerator<ConsumerMessage[]>;
    isNext({ value }: MovedRecord): Promise<boolean>;
}
export declare function defineDeadLetters(command: Command, name: string, surroundings: Surroundings, setExitCode: (code: number) => void): void;
declare interface Destination {
    readonly topic: string;
    readonly partition: number | null;
    readonly offset: number | null;
    readonly group: string | null;
    readonly topicId?: string | undefined;
    readonly hadNoOffset?: true | undefined;
}
export declare function durationMsOf(given: string): number | null;
export declare function encodeSkips(skips: readonly Skip[]): string;
export declare type Environment = Readonly<Record<string, string | undefined>>;
export declare function fetchPage(transport: ProtocolTransport, leader: number, range: OffsetRange, { maxBytes, readsUncommitted, keep, isDeferred, timeoutMs, }?: PageRequest): Promise<Page | null>;
export declare function filterOf({ error, code, origin, group, key, before, header }: Filters, { isForChange }?: {
    isForChange?: boolean | undefined;
}): (message: ConsumerMessage) => boolean;
declare type Filters = {
    readonly [Name in (typeof textFilters)[number]]?: string | undefined;
} & {
    readonly header?: readonly string[] | undefined;
};
declare interface GroupMetadata {
    readonly groupId: string;
    readonly memberId: string;
    readonly generationId: number;
    readonly groupInstanceId: string | null;
    readonly offsetMetadata?: string | undefined;
}
export declare interface HeldKey {
    readonly hash: number;
    readonly offset: number;
    readonly code: string | null;
    readonly isSingle?: boolean;
}
export declare function heldKeyFinder({ keys, }: HeldKeys): (message: Pick<ConsumerMessage, 'key' | 'offset'>) => HeldKey | undefined;
export declare interface HeldKeys {
    readonly readTo: number;
    readonly leaderEpoch: number;
    readonly commitCount: CommitCount | null;
    readonly keys: readonly HeldKey[];
    readonly backlog?: number | undefined;
}
export declare function heldKeysIn(metadata: string | null | undefined, committed: number): HeldKeys | null;
declare interface Incarnation {
    readonly clusterId: string | undefined;
    readonly topicId: string | undefined;
    readonly tag: string | null;
    readonly recreatedCount: number;
    readonly isMoved?: boolean;
}
export declare function isOfEarlierTopic(metadata: string, clusterId: string | undefined, topic: string, topicId: string): boolean;
export declare type JsonBytes = string | {
    readonly base64: string;
} | null;
export declare function jsonBytes(bytes: Buffer | null): JsonBytes;
export declare function jsonLine(value: object): string;
declare interface KafkaAccess {
    readonly transport: ProtocolTransport;
    readonly runtime: Runtime;
    readonly onRetry?: ((error: unknown) => void) | undefined;
    readonly onFetched?: (() => void) | undefined;
    readonly signal?: AbortSignal | undefined;
}
export declare function kafkaFlagsOf(command: Command): ConnectionFlags;
declare interface Leader {
    readonly brokerId: number;
    readonly epoch: number;
}
declare interface LetterPosition {
    readonly partition: number;
    readonly offset: bigint | number | string;
    readonly timestamp: number;
}
declare interface LogLookup {
    readonly transport: ProtocolTransport;
    readonly cluster: ClusterView;
    readonly isolation: 'read_committed' | 'read_uncommitted';
    readonly watch?: {
        readonly requests: Requests;
        readonly runtime: Runtime;
    };
}
declare class MessageHeaders extends Array<readonly [name: string, value: Buffer | null]> {
    static get [Symbol.species](): ArrayConstructor;
    get(name: string): Buffer | null | undefined;
}
export declare interface Move extends MoveReason {
    readonly origin: {
        readonly topic: string;
        readonly partition: number;
        readonly offset: string;
    };
    readonly originTime: string | null;
}
declare interface MovedRecord {
    readonly topic: string;
    readonly partition?: number | undefined;
    readonly key: Buffer | null;
    readonly value: Buffer | null;
    readonly headers: readonly (readonly [name: string, value: Buffer | string | null])[];
}
export declare function moveOf(message: ConsumerMessage, kind: 'retry' | 'dead-letter'): Move | null;
export declare interface MoveReason {
    readonly group: string | null;
    readonly attempts: number | null;
    readonly code: string | null;
    readonly error: string | null;
}
export declare interface OffsetRange extends TopicPartition {
    readonly from: number;
    readonly to: number;
}
export declare interface Page {
    readonly messages: ConsumerMessage[];
    readonly next: number;
}
export declare interface PageRequest {
    readonly maxBytes?: number;
    readonly readsUncommitted?: boolean;
    readonly keep?: (record: DecodedRecord) => boolean;
    readonly isDeferred?: boolean;
    readonly timeoutMs?: number;
}
declare interface PartitionProgress {
    readonly partition: number;
    readonly committed: number;
    readonly openFrom: number;
    readonly passed: readonly Span[];
    readonly mirrored?: readonly Span[];
}
export declare function print(stdout: Writable, lines: readonly string[]): Promise<boolean>;
export declare const printable: (line: string) => string;
export declare function readTimeoutSeconds(given: string): number;
declare type Requests = Pick<RequestWatch, 'request'>;
declare class RequestWatch {
    #private;
    constructor(transport: ProtocolTransport, runtime: Runtime);
    request<Q extends Fields, R extends Fields>(brokerId: number, api: Api<Q, R>, body: Given<ValueOf<Q>>, { checkAfterMs, fallbackId, ...options }: WatchedOptions): Promise<ProtocolResponse<R>>;
    isSilent(brokerId: number): boolean;
}
export declare type Resolution = {
    readonly action: 'replayed' | 'discarded';
    readonly atMs: number;
    readonly to: Destination | null;
} | {
    readonly action: 'unknown';
    readonly atMs: null;
    readonly to: null;
    readonly isMirrored?: true;
};
export declare class Resolutions {
    #private;
    readonly topicId: string | undefined;
    constructor(topic: string, topicId: string | undefined, groupId: string);
    of(letter: LetterPosition): Resolution | null;
    isUnknown(letter: LetterPosition): boolean;
    openUnknown(): void;
    get unknownRanges(): OffsetRange[];
    destinationsOf(letter: LetterPosition): Destination[];
    get destinations(): Destination[];
    reopen(isVoid: (resolution: Resolution) => boolean): void;
    get progress(): readonly PartitionProgress[];
    get openRanges(): OffsetRange[];
    get version(): string;
    readAll(pages: AsyncIterable<readonly ConsumerMessage[]>): Promise<void>;
    read({ key, value, offset }: ConsumerMessage): void;
    update(ranges: readonly OffsetRange[], offsets: ReadonlyMap<number, number>, mirroredPartitions?: readonly number[]): void;
    progressRecord(partitions: readonly PartitionProgress[], nonce: number): MovedRecord;
    batchRecords(batch: Batch): MovedRecord[];
}
export declare function resolutionsTopicOf(topic: string): string;
export declare const returnedTimes = "returned-times";
export declare function rewoundCommit(committed: number, metadata: string | null, from: number, runtime: Runtime): {
    offset: number;
    metadata: string;
};
export declare function runAsProcess(program: (argv: readonly string[], surroundings: Surroundings) => Promise<number>): Promise<void>;
export declare function runDeadLetters(argv: readonly string[], surroundings: Surroundings, name?: string): Promise<number>;
export declare function runProgram(program: Command, argv: readonly string[], { stdout, stderr }: Surroundings, define: (setExitCode: (code: number) => void) => void): Promise<number>;
export declare interface Skip {
    readonly offset: number;
    readonly timestamp: number;
    readonly skippedAtMs: number;
}
export declare const skipGroupOf: (groupId: string) => string;
export declare function skipsIn(metadata: string | null | undefined): Skip[];
declare type Span = readonly [from: number, to: number];
export declare function storedOffsetIn(metadata: string | null): number;
export declare interface Surroundings {
    readonly environment: Environment;
    readonly stdout: Writable;
    readonly stderr: Writable;
    readonly interrupt: AbortSignal;
    readonly callsOf?: CallLookup | undefined;
    readonly configuredKafka?: (() => ConfiguredKafka | undefined) | undefined;
}
declare const textFilters: readonly ['error', 'code', 'origin', 'group', 'key', 'before'];
export declare function timeOf(timestamp: number): string | null;
declare interface TopicPartition {
    readonly topic: string;
    readonly partition: number;
}
declare class TopicReader {
    #private;
    readonly topic: string;
    readonly cluster: ClusterView;
    constructor(access: KafkaAccess, topic: string);
    retried<T>(request: (isRetry: boolean) => Promise<T>): Promise<T>;
    ranges(isolation?: LogLookup['isolation']): Promise<OffsetRange[]>;
    pages(ranges: readonly OffsetRange[], request?: PageRequest): AsyncGenerator<ConsumerMessage[]>;
}
declare type Wait = (request: Promise<void>) => Promise<unknown>;
declare interface WatchedOptions extends ProtocolRequestOptions {
    readonly checkAfterMs?: number | undefined;
    readonly fallbackId?: number | undefined;
}
export declare function withKafkaOptions(command: Command): Command;
export { }
