import { FieldReader } from './kafka-protocol.option-reader.js';
import type { IdempotencyKeyReader } from './producer-core.js';
import { LogDetails } from './kafka-protocol.common.js';
import { OutboxClient } from './postgres.js';
import type { Producer } from './producer-core.js';
import type { ProducerOptions } from './producer-core.js';
import type { ProducerRecord } from './producer-core.js';
import { RecordHeaders } from './producer-core.js';
import type { RecordMetadata } from './producer-core.js';
import { Runtime } from './kafka-protocol.common.js';
import { SendonceError } from './kafka-protocol.common.js';
import { Setup } from './postgres.js';
declare interface AddOptions {
    readonly message?: object | readonly (object | null)[] | null | undefined;
}
declare interface BlockedTopic {
    readonly topic: string;
    readonly id: string;
    readonly reason: string;
    readonly since: string;
}
declare class ClientTable {
    #private;
    constructor(database: RunStatements, { clients }: TableNames);
    read(id: string): Promise<Registration | null>;
    register(id: string, clusterId: string, { silent, abandoned }: Removals, isSlow?: boolean): Promise<ConflictingClient[]>;
    postpone(id: string): Promise<boolean>;
    remove(id: string): Promise<void>;
}
export declare class ClusterGuard {
    #private;
    refusal: SendonceError | null;
    mayRelay: boolean;
    constructor(table: ClientTable, label: string, settings: GuardSettings);
    start(): Promise<void>;
    close(): Promise<void>;
}
export declare interface ClusterSource {
    id(): string | null | undefined;
    refresh(): Promise<unknown>;
}
declare interface ConflictingClient {
    readonly clusterId: string;
    readonly stamp: string;
    readonly isSlowMark: boolean;
}
export declare function createCheckedOutbox(options: OutboxOptions, checkAdd: () => void): Outbox;
export declare function decodeHeaders(text: string): RecordHeaders;
declare interface FailedRow {
    readonly id: string;
    readonly topic: string;
    readonly key?: string | null;
    readonly heldBackRows?: number;
    readonly code: string;
    readonly reason: string;
    readonly since: string;
}
export declare type GeneratedKeys = 'random' | 'time-ordered';
export declare function generateKey(kind: GeneratedKeys): string;
export declare function guardCluster(outbox: Outbox, settings: GuardSettings): ClusterGuard;
declare interface GuardSettings {
    readonly cluster: ClusterSource;
    readonly runtime: Runtime;
    log(message: string, details?: LogDetails): void;
}
declare interface Outbox {
    ensureSchema(): Promise<void>;
    inspectSchema(): Promise<OutboxSchema>;
    add(client: OutboxClient, records: OutboxRecord | readonly OutboxRecord[], options?: AddOptions): Promise<void>;
    cancel(client: OutboxClient, idempotencyKey: string): Promise<boolean>;
    makeDue(): Promise<number>;
    startRelay(options: RelayOptions): OutboxRelay;
    stats(): Promise<OutboxStats>;
    retry(selector?: RowSelector): Promise<number>;
    discard(selector: RowSelector): Promise<number>;
}
declare interface OutboxHooks {
    onAdd?: ((record: ProducerRecord) => RecordHeaders | undefined) | undefined;
    aroundSend?: ((record: ProducerRecord, send: () => Promise<RecordMetadata>, row?: RelayedRow) => void) | undefined;
    aroundRelay?: ((start: () => void, relay: RelayInfo) => void) | undefined;
    onRelayClosed?: ((relay: RelayInfo) => void) | undefined;
}
declare interface OutboxOptions {
    readonly pool?: OutboxPool | undefined;
    readonly db?: OutboxPGlite | undefined;
    readonly table?: string | undefined;
    readonly maxRecordBytes?: number | undefined;
    readonly idempotencyKey?: IdempotencyKeyReader | undefined;
    readonly generatedKeys?: 'random' | 'time-ordered' | undefined;
    readonly keepSentMs?: number | undefined;
    readonly hooks?: OutboxHooks | undefined;
}
declare interface OutboxPGlite {
    exec(sql: string): Promise<unknown>;
}
declare interface OutboxPool {
    query(config: {
        text: string;
    }): Promise<unknown>;
}
declare interface OutboxRecord extends ProducerRecord {
    readonly delayMs?: number | undefined;
    readonly at?: Date | number | string | undefined;
}
declare interface OutboxRelay extends AsyncDisposable {
    health(): RelayHealth;
    flush(options?: RelayFlushOptions): Promise<void>;
    close(options?: RelayCloseOptions): Promise<void>;
}
declare interface OutboxSchema {
    readonly version: number;
    readonly requiredVersion: number;
    readonly latestVersion: number;
    readonly missing: readonly string[];
}
export declare function outboxSetup(table: string): Setup;
declare interface OutboxStats {
    readonly backlog: number;
    readonly oldestAgeMs: number;
    readonly delayed: number | null;
    readonly failedRows: number;
    readonly failed: readonly FailedRow[];
}
declare type Parameter = (value: string | number) => string;
export declare const readGeneratedKeys: FieldReader<GeneratedKeys>;
export declare const readKeepSentMs: (given: unknown, name: string) => number;
declare interface Registration {
    readonly clusterId: string;
    readonly state: 'confirmed' | 'asked' | 'due';
}
declare interface RelayCloseOptions {
    readonly timeoutMs?: number | undefined;
}
declare interface RelayedRow {
    readonly ageMs: number;
    readonly isResent: boolean;
}
declare interface RelayFlushOptions {
    readonly timeoutMs?: number | undefined;
}
declare interface RelayHealth {
    readonly state: RelayState;
    readonly canPublish: boolean;
    readonly reason: string | null;
    readonly backlog: number | null;
    readonly oldestAgeMs: number | null;
    readonly delayed: number | null;
    readonly failedRows: number | null;
    readonly failed: readonly FailedRow[];
    readonly measuredAt: string | null;
    readonly blockedTopics: readonly BlockedTopic[];
    readonly bufferedRows: number;
    readonly bufferedBytes: number;
    readonly published: number;
}
declare interface RelayInfo {
    readonly table: string;
    health(): RelayHealth;
}
declare interface RelayOptions {
    readonly producer: Producer;
    readonly pollIntervalMs?: number | undefined;
    readonly leaseMs?: number | undefined;
    readonly maxBufferedRows?: number | undefined;
    readonly maxBufferedBytes?: number | undefined;
    readonly logger?: ProducerOptions['logger'];
    readonly runtime?: Runtime | undefined;
}
declare type RelayState = 'starting' | 'active' | 'standby' | 'closing' | 'closed';
declare interface Removals {
    readonly silent: readonly ConflictingClient[];
    readonly abandoned: boolean;
}
declare type Results = readonly (readonly Row[])[];
declare type Row = Readonly<Record<string, string | null>>;
declare type RowSelector = {
    readonly id: string;
} | {
    readonly topic: string;
};
declare type RunStatements = (kind: StatementKind | null, ...statements: readonly Sql[]) => Promise<Results>;
export declare interface SentStatements {
    readonly table: string;
    keepFor(keepMs: number): string;
    readonly state: string;
    readonly topics: string;
    readonly rows: string;
    readonly coverage: string;
    readonly lookUp: string;
    readonly beforeResend: string;
    readonly resend: string;
    readonly afterResend: string;
}
export declare function sentStatementsOf(table: string): SentStatements;
export declare function sequenceStateSql(table: string): string;
declare type Sql = string | Template;
declare type StatementKind = 'lease' | 'committers' | 'read' | 'scan' | 'write' | 'stats' | 'ids' | 'clients' | 'prune';
declare interface TableNames {
    readonly label: string;
    readonly schema: string;
    readonly rows: string;
    readonly ids: string;
    readonly lease: string;
    readonly versions: string;
    readonly clients: string;
    readonly delayed: string;
    readonly dueIndex: string;
    readonly sent: string;
    readonly markerIndex: string;
    readonly keep: string;
    readonly assignId: string;
    readonly release: string;
    readonly failedIndex: string;
}
declare type Template = (parameter: Parameter) => string;
export declare const waitingTopicsOf: (relay: OutboxRelay) => string[];
export { }
