import type { AnyWarningCode } from './kafka-protocol.common.js';
import { DedupError } from './postgres.js';
import { InProgressError } from './postgres.js';
declare interface Announcement {
    readonly entry: string;
    readonly atMs: number;
}
export declare type AnyContext = ContextOf<DedupStore> | BatchContextOf<DedupStore>;
declare type BatchContextOf<S extends DedupStore> = S extends TransactionStore<infer Client> ? TransactionContext<Client> : LeaseBatchContext;
declare interface ClaimRequest {
    readonly key: Buffer;
    readonly fingerprint: Buffer | null;
    readonly source: MessageSource;
    readonly note: string | null;
}
declare interface CommittedKey {
    readonly key: Buffer;
    readonly processedAtMs: number;
}
declare interface Conflict {
    readonly status: 'conflict';
    readonly key: Buffer;
    readonly first: FirstRun;
    readonly error: ConflictError;
}
declare class ConflictError extends DedupError {
    readonly name = "ConflictError";
    constructor(message: string, options?: ErrorOptions);
}
export declare interface ConformanceCase {
    readonly name: string;
    readonly rule: string;
    applies(traits: StoreTraits): boolean;
    run(environment: ConformanceEnvironment): Promise<void>;
}
export declare const conformanceCases: readonly ConformanceCase[];
export declare interface ConformanceEnvironment extends StoreTraits {
    store(): DedupStore;
    isolatedStore(): Promise<DedupStore>;
    effect(context: AnyContext, name: string): Promise<void>;
    effects(name: string): Promise<number>;
    readonly rounds: number;
}
declare type ContextOf<S extends DedupStore> = S extends TransactionStore<infer Client> ? TransactionContext<Client> : LeaseContext;
export declare interface CrashPoint {
    readonly id: 'before-claim' | 'after-claim' | 'during-handler' | 'after-effect' | 'after-mark';
    readonly name: string;
    readonly holds: Readonly<Record<Durability, CrashResult>>;
}
export declare const crashPoints: readonly CrashPoint[];
export declare interface CrashResult {
    readonly effects: number;
    readonly outcome: Outcome['status'];
    readonly why: string;
}
export declare interface CrashRun {
    readonly store: DedupStore;
    readonly namespace: string;
    readonly point: CrashPoint['id'];
    readonly messages?: number | undefined;
    effect(context: AnyContext): Promise<void>;
    atPoint(): Promise<never>;
}
declare type DedupStore<Client = unknown> = LeaseStore | TransactionStore<Client>;
declare interface DedupTransaction<Client> {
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
declare interface DoneAnswer {
    readonly state: 'done';
    readonly record: StoredRecord;
}
declare interface Duplicate {
    readonly status: 'duplicate';
    readonly key: Buffer;
    readonly first: FirstRun;
}
export declare type Durability = 'transaction' | 'lease' | 'memory';
declare interface Failed {
    readonly status: 'failed';
    readonly key: Buffer | null;
    readonly reason: FailureReason;
    readonly error: unknown;
}
declare type FailureReason = 'handler' | 'message' | 'config' | 'store' | 'lease-lost';
declare interface FirstRun {
    readonly processedAt: Date;
    readonly source: MessageSource;
    readonly note: string | null;
    readonly result: unknown;
}
export declare interface HandlerStatements {
    begin(context: AnyContext): Promise<unknown>;
    commit(context: AnyContext): Promise<unknown>;
    rollback(context: AnyContext): Promise<unknown>;
    fail(context: AnyContext): Promise<unknown>;
    failAtCommit?(context: AnyContext): Promise<unknown>;
}
declare interface HeldAnswer {
    readonly state: 'held';
    readonly remainingMs: number;
}
declare interface InProgress {
    readonly status: 'in-progress';
    readonly key: Buffer;
    readonly error: InProgressError;
}
declare interface Lease {
    readonly key: Buffer;
    readonly fence: number;
    readonly handle?: unknown;
}
declare interface LeaseBatchContext {
    readonly fences: readonly number[];
    readonly attempts: readonly number[];
    readonly signal: AbortSignal;
}
declare interface LeaseContext {
    readonly fence: number;
    readonly attempt: number;
    readonly signal: AbortSignal;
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
declare type MaintenanceStep = 'none' | 'cleared' | 'overlap-begun' | 'advanced' | 'busy';
declare interface MessageSource {
    readonly topic: string | null;
    readonly partition: number | null;
    readonly offset: bigint | null;
}
declare interface NextOffset extends StoredOffset {
    readonly processedFrom: bigint | null;
    readonly expectedOffset?: bigint | undefined;
}
declare type Outcome<R = unknown> = Processed<R> | Duplicate | Conflict | InProgress | Failed;
declare interface Processed<R = unknown> {
    readonly status: 'processed';
    readonly key: Buffer;
    readonly result: R;
    readonly attempt: number;
}
declare type RequestWrapper = <T>(request: () => T) => T;
export declare function runUntilCrash({ store, namespace, point, messages, effect, atPoint, }: CrashRun): Promise<void>;
declare interface StoredOffset {
    readonly topic: string;
    readonly topicId: string | null;
    readonly partition: number;
    readonly nextOffset: bigint;
    readonly reader: string | null;
}
declare interface StoredRecord {
    readonly processedAtMs: number;
    readonly source: MessageSource;
    readonly fingerprint: Buffer | null;
    readonly note: string | null;
    readonly result: string | null;
}
export declare interface StoreTraits {
    readonly kind: DedupStore['kind'];
    readonly concurrent: boolean;
    readonly handlerStatements?: HandlerStatements | undefined;
}
declare type StoreWarner = (code: AnyWarningCode, message: string) => void;
export declare function takeOverAfterCrash({ store, namespace, messages, effect, }: Pick<CrashRun, 'store' | 'namespace' | 'messages' | 'effect'>): Promise<Outcome[]>;
declare interface TransactionContext<Client> {
    readonly client: Client;
    readonly attempt: number;
}
declare interface TransactionSettings {
    readonly namespace: string;
    readonly waitMs: number;
    readonly storeTimeoutMs: number;
    readonly leaseMs: number;
    readonly onRetry: (attempt: number, error: unknown) => void;
    readonly onLateLock?: (() => void) | undefined;
    readonly isShared?: boolean | undefined;
}
declare interface TransactionStore<Client> {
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
export { }
