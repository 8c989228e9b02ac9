import { ErrorCode } from './kafka-protocol.common.js';
import type { IdempotencyKeyReader } from './producer-core.js';
import { OutboxClient } from './postgres.js';
import type { Producer } from './producer-core.js';
import type { ProducerOptions } from './producer-core.js';
import type { ProducerRecord } from './producer-core.js';
import type { RecordHeaders } from './producer-core.js';
import type { RecordMetadata } from './producer-core.js';
import { Runtime } from './kafka-protocol.common.js';
import { WarningCode } from './kafka-protocol.common.js';
export declare interface AddOptions {
    readonly message?: object | readonly (object | null)[] | null | undefined;
}
export declare interface BlockedTopic {
    readonly topic: string;
    readonly id: string;
    readonly reason: string;
    readonly since: string;
}
export declare function createOutbox(options: OutboxOptions): Outbox;
export declare function deriveIdempotencyKey(record: ProducerRecord, options?: {
    readonly message?: object | null | undefined;
}): string | null;
export { ErrorCode }
export declare interface FailedRow {
    readonly id: string;
    readonly topic: string;
    readonly key?: string | null;
    readonly heldBackRows?: number;
    readonly code: string;
    readonly reason: string;
    readonly since: string;
}
export declare interface Outbox {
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
export { OutboxClient }
export declare interface OutboxHooks {
    onAdd?: ((record: ProducerRecord) => RecordHeaders | undefined) | undefined;
    aroundSend?: ((record: ProducerRecord, send: () => Promise<RecordMetadata>, row?: RelayedRow) => void) | undefined;
    aroundRelay?: ((start: () => void, relay: RelayInfo) => void) | undefined;
    onRelayClosed?: ((relay: RelayInfo) => void) | undefined;
}
export declare interface OutboxOptions {
    readonly pool?: OutboxPool | undefined;
    readonly db?: OutboxPGlite | undefined;
    readonly table?: string | undefined;
    readonly maxRecordBytes?: number | undefined;
    readonly idempotencyKey?: IdempotencyKeyReader | undefined;
    readonly generatedKeys?: 'random' | 'time-ordered' | undefined;
    readonly keepSentMs?: number | undefined;
    readonly hooks?: OutboxHooks | undefined;
}
export declare interface OutboxPGlite {
    exec(sql: string): Promise<unknown>;
}
export declare interface OutboxPool {
    query(config: {
        text: string;
    }): Promise<unknown>;
}
export declare interface OutboxRecord extends ProducerRecord {
    readonly delayMs?: number | undefined;
    readonly at?: Date | number | string | undefined;
}
export declare interface OutboxRelay extends AsyncDisposable {
    health(): RelayHealth;
    flush(options?: RelayFlushOptions): Promise<void>;
    close(options?: RelayCloseOptions): Promise<void>;
}
export declare interface OutboxSchema {
    readonly version: number;
    readonly requiredVersion: number;
    readonly latestVersion: number;
    readonly missing: readonly string[];
}
export declare function outboxSchemaSql(table?: string): string;
export declare interface OutboxStats {
    readonly backlog: number;
    readonly oldestAgeMs: number;
    readonly delayed: number | null;
    readonly failedRows: number;
    readonly failed: readonly FailedRow[];
}
export declare interface RelayCloseOptions {
    readonly timeoutMs?: number | undefined;
}
export declare interface RelayedRow {
    readonly ageMs: number;
    readonly isResent: boolean;
}
export declare interface RelayFlushOptions {
    readonly timeoutMs?: number | undefined;
}
export declare interface RelayHealth {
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
export declare interface RelayInfo {
    readonly table: string;
    health(): RelayHealth;
}
export declare interface RelayOptions {
    readonly producer: Producer;
    readonly pollIntervalMs?: number | undefined;
    readonly leaseMs?: number | undefined;
    readonly maxBufferedRows?: number | undefined;
    readonly maxBufferedBytes?: number | undefined;
    readonly logger?: ProducerOptions['logger'];
    readonly runtime?: Runtime | undefined;
}
export declare type RelayState = 'starting' | 'active' | 'standby' | 'closing' | 'closed';
export declare type RowSelector = {
    readonly id: string;
} | {
    readonly topic: string;
};
export { WarningCode }
export { }
