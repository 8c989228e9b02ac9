import { ClientOf } from './postgres.js';
import { CompatiblePool } from './postgres.js';
import { HandlerClient } from './postgres.js';
import { IsolationLevel } from './postgres.js';
import { PGliteDatabaseLike } from './postgres.js';
import { PGliteTransaction } from './postgres.js';
import { PostgresClient } from './postgres.js';
import { PostgresPool } from './postgres.js';
import { prismaPool } from './postgres.js';
import { PrismaTransactions } from './postgres.js';
import { TransactionPool } from './postgres.js';
import { transactionPool } from './postgres.js';
import { TypeormDataSource } from './postgres.js';
import { typeormManager } from './postgres.js';
import { withPrisma } from './postgres.js';
declare interface Announcement {
    readonly entry: string;
    readonly atMs: number;
}
declare interface ClaimRequest {
    readonly key: Buffer;
    readonly fingerprint: Buffer | null;
    readonly source: MessageSource;
    readonly note: string | null;
}
export { ClientOf }
declare interface CommittedKey {
    readonly key: Buffer;
    readonly processedAtMs: number;
}
export { CompatiblePool }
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
export { HandlerClient }
export { IsolationLevel }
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
export { PGliteDatabaseLike }
export declare function pgliteStore<Transaction extends PGliteTransaction>(options: PostgresStoreOptions & {
    readonly db: PGliteDatabaseLike<Transaction>;
}): PostgresStore<Transaction>;
export { PGliteTransaction }
export { PostgresClient }
export { PostgresPool }
export declare interface PostgresPoolOptions {
    readonly reservedConnections?: number | undefined;
}
export declare interface PostgresStore<Client> extends TransactionStore<Client> {
    ensureSchema(): Promise<void>;
    inspectSchema?(): Promise<SchemaStatus>;
    withTransaction?<T>(work: (client: Client) => T | Promise<T>): Promise<T>;
}
export declare function postgresStore<Pool extends PostgresPool>(options: PostgresStoreOptions & PostgresPoolOptions & {
    readonly pool: Pool;
}): PostgresStore<ClientOf<Pool>>;
export declare interface PostgresStoreOptions {
    readonly table?: string | undefined;
    readonly isolationLevel?: IsolationLevel | undefined;
    readonly maxAttempts?: number | undefined;
    readonly maxTransactionMs?: number | undefined;
}
export { prismaPool }
export { PrismaTransactions }
declare type RequestWrapper = <T>(request: () => T) => T;
export declare interface SchemaStatus {
    readonly version: number;
    readonly requiredVersion: number;
    readonly latestVersion: number;
    readonly missing: readonly string[];
    readonly retentionMs: number | null;
}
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
export { TransactionPool }
export { transactionPool }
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
export { TypeormDataSource }
export { typeormManager }
export { withPrisma }
export { }
