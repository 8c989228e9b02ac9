import type { AnyWarningCode } from './kafka-protocol.common.js';
declare interface Announcement {
    readonly entry: string;
    readonly atMs: number;
}
export declare type AnyRedisClient = RedisClient | Ioredis4Client | NodeRedisClient;
declare interface ClaimRequest {
    readonly key: Buffer;
    readonly fingerprint: Buffer | null;
    readonly source: MessageSource;
    readonly note: string | null;
}
declare interface DoneAnswer {
    readonly state: 'done';
    readonly record: StoredRecord;
}
declare interface HeldAnswer {
    readonly state: 'held';
    readonly remainingMs: number;
}
export declare interface Ioredis4Client {
    readonly status: string;
    getBuffer(key: string): Promise<unknown>;
}
declare interface Lease {
    readonly key: Buffer;
    readonly fence: number;
    readonly handle?: unknown;
}
declare interface LeasedAnswer {
    readonly state: 'leased';
    readonly fence: number;
    readonly attempt: number;
    readonly claimedAtMs: number;
    readonly takeover: boolean;
    readonly handle?: unknown;
}
declare interface LeaseStore {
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
declare interface LegacyKeysAnswer {
    readonly keys: 'present' | 'absent' | 'undecided';
    readonly warnings?: readonly string[] | undefined;
}
declare interface LegacyKeysQuery {
    readonly namespace: string;
    readonly retentionMs: number;
    readonly scopedKey: string | null;
    readonly isUnscoped?: boolean;
    readonly decide: boolean;
    readonly signal: AbortSignal;
}
declare interface MessageSource {
    readonly topic: string | null;
    readonly partition: number | null;
    readonly offset: bigint | null;
}
export declare interface NodeRedisClient {
    readonly isOpen: boolean;
    sendCommand(command: string[]): Promise<unknown>;
    select(database: number): unknown;
}
export declare type RedisArgument = string | number | Buffer;
export declare interface RedisClient extends RedisNode {
    callBuffer(command: string, ...args: RedisArgument[]): Promise<unknown>;
    readonly isCluster: boolean;
    readonly options?: {
        readonly enableAutoPipelining?: boolean | undefined;
        readonly keyPrefix?: string | undefined;
    };
    nodes?(role: 'master'): readonly RedisNode[];
}
export declare interface RedisNode {
    call(command: string, ...args: RedisArgument[]): Promise<unknown>;
}
export declare function redisStore(options: RedisStoreOptions<AnyRedisClient>): LeaseStore;
export declare function redisStore(options: RedisStoreOptions): LeaseStore;
export declare interface RedisStoreOptions<Redis extends AnyRedisClient = RedisClient> {
    readonly client: Redis;
    readonly prefix?: string | undefined;
    readonly allowEviction?: boolean | undefined;
    readonly unprefixedKeys?: boolean | 'auto' | undefined;
}
declare type RequestWrapper = <T>(request: () => T) => T;
declare interface StoredRecord {
    readonly processedAtMs: number;
    readonly source: MessageSource;
    readonly fingerprint: Buffer | null;
    readonly note: string | null;
    readonly result: string | null;
}
declare type StoreWarner = (code: AnyWarningCode, message: string) => void;
export { }
