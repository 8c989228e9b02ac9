import type { CallState } from './postgres.js';
import { Setup } from './postgres.js';
export declare function callKeyOf(namespace: string, key: Buffer, name: string): string;
export declare function callKeyReader(groupId: string, isStrict?: boolean): (message: ConsumedMessage, at: TopicPartition, name: string) => string;
declare interface CallRow {
    readonly name: string;
    readonly result: string | null;
}
export declare function callSummaries(rows: readonly (CallRow & {
    readonly recordedAtMs: number;
})[]): CallSummary[];
export declare interface CallSummary {
    readonly name: string;
    readonly outcome: 'succeeded' | 'unknown' | 'failed';
    readonly atMs: number;
    readonly result: string | null;
    readonly failedResponse?: CallState['failedResponse'];
}
declare interface CheckpointResult {
    readonly isStored: boolean;
    readonly lostFrom: bigint | null;
}
export declare const clientSettings: unique symbol;
declare interface CommitCount {
    readonly series: number;
    readonly count: number;
}
declare interface ConcurrentCheckpoint {
    store(offset: NextOffset | null, mayReplace: (stored: StoredOffset | null) => boolean): Promise<CheckpointResult>;
    restart(offset: bigint): void;
    startCounting?(partition: Pick<StoredOffset, 'topic' | 'partition' | 'topicId'>, previous: CommitCount | null, mayReplace: (stored: StoredOffset | null) => boolean): Promise<boolean>;
    readonly commitCount?: CommitCount | null;
}
declare interface ConsumedMessage {
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly offset?: string | number | bigint | undefined;
    readonly key?: Uint8Array | string | null | undefined;
    readonly value?: Uint8Array | string | null | undefined;
    readonly decodedValue?: unknown;
    readonly headers?: MessageHeaders | null | undefined;
    readonly timestamp?: unknown;
}
declare interface CopyOptions {
    readonly socket?: object;
    readonly database?: string | null;
    readonly onClose?: () => void;
}
export declare const defaultRetentionMs: number;
export declare function eventKeyReader(groupId: string): (message: ConsumedMessage, at: TopicPartition) => NextKey;
declare type HeaderValue = Uint8Array | string | null | undefined;
export declare function isNodeRedis(client: unknown): client is NodeRedis;
export declare function isRedisReady(client: unknown): boolean;
export declare function keyTablesSetup(table: string): Setup;
declare interface LogPosition {
    readonly topic: string;
    readonly partition: number;
    readonly offset: bigint;
    readonly topicId?: string | undefined;
}
declare type MessageHeaders = Readonly<Record<string, HeaderValue | readonly HeaderValue[]>> | ReadonlyMap<string | Uint8Array, HeaderValue | readonly HeaderValue[]> | readonly (readonly [name: string | Uint8Array, value: HeaderValue])[] | readonly Readonly<Record<string, HeaderValue>>[];
export declare type NextKey = (subject: string) => string | null;
declare interface NextOffset extends StoredOffset {
    readonly processedFrom: bigint | null;
    readonly expectedOffset?: bigint | undefined;
}
export declare interface NodeRedis extends Sender {
    readonly isOpen: boolean;
    readonly isReady?: boolean;
    readonly options?: {
        readonly legacyMode?: boolean;
        readonly socket?: {
            readonly host?: string;
            readonly port?: number;
            readonly path?: string;
        };
    };
    readonly v4?: Sender;
    duplicate(overrides: object): NodeRedis;
    connect(): Promise<unknown>;
    disconnect(): Promise<unknown>;
    on(event: string | symbol, listener: (error: unknown) => void): unknown;
    off(event: string | symbol, listener: () => void): unknown;
}
declare interface OffsetCheckpoint {
    store(): Promise<void>;
    interrupt(): void;
}
export declare function openNodeRedisCopy(client: NodeRedis, { socket, database, onClose }: CopyOptions): Spare;
declare type OriginalTopic = string | {
    readonly header: string;
};
declare type RedisArgument = string | number | Buffer;
declare interface RedisClient extends RedisNode {
    callBuffer(command: string, ...args: RedisArgument[]): Promise<unknown>;
    readonly isCluster: boolean;
    readonly options?: {
        readonly enableAutoPipelining?: boolean | undefined;
        readonly keyPrefix?: string | undefined;
    };
    nodes?(role: 'master'): readonly RedisNode[];
}
export declare function redisClientProblem(client: unknown): string | null;
declare interface RedisNode {
    call(command: string, ...args: RedisArgument[]): Promise<unknown>;
}
declare interface Sender {
    sendCommand(command: readonly (string | Buffer)[], options: object): Promise<unknown>;
}
declare interface Spare {
    readonly commands: RedisClient;
    close(): void;
}
export declare function storedKeysOf(topic: string, key: Uint8Array | LogPosition): Buffer[];
declare interface StoredOffset {
    readonly topic: string;
    readonly topicId: string | null;
    readonly partition: number;
    readonly nextOffset: bigint;
    readonly reader: string | null;
}
declare interface TopicPartition {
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
export { }
