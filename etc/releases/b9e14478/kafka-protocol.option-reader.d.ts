export declare function adviceForUnknown(name: string, known: readonly string[]): string;
declare type AnyLogger = {
    info(message: string): void;
    warn(message: string): void;
} | {
    log(message: string): void;
    warn(message: string): void;
} | ((entry: LogEntry) => void);
declare type AnyWarningCode = WarningCode | OtherCode;
export declare function arrayOf<T>(what: string, readItem: FieldReader<T>, { min }?: {
    readonly min?: number | undefined;
}): FieldReader<T[]>;
export declare function callback<T>(what: string): FieldReader<T>;
export declare function checkFields(what: string, given: unknown, known: readonly string[]): void;
export declare const codec: FieldReader<CompressionCodec>;
declare interface CompressionCodec {
    readonly name: string;
    readonly id: 1 | 2 | 3 | 4;
    compress(bytes: Uint8Array): Uint8Array | Promise<Uint8Array>;
    decompress(bytes: Uint8Array, maxBytes: number): Uint8Array;
}
export declare function describe(given: unknown): string;
export declare function duration(byDefault?: number, { minMs, maxMs }?: DurationBounds): FieldReader<number>;
declare interface DurationBounds {
    readonly minMs?: number | undefined;
    readonly maxMs?: number | undefined;
}
export declare function fail(field: string, expected: string, given: unknown): never;
export declare type FieldReader<T> = (given: unknown, field: string) => T;
export declare type FieldReaders<T> = {
    readonly [K in keyof T]-?: FieldReader<T[K]>;
};
export declare const flag: FieldReader<boolean>;
export declare function flagFromText(given: unknown): unknown;
declare type InOurBuild<Ours, Otherwise> = typeof globalThis extends {
    sendonceListedCodesOnly: true;
} ? Ours : Otherwise;
export declare function isPlainObject(given: unknown): given is Record<string, unknown>;
export declare function limit(byDefault: number, { min }?: NumberBounds): FieldReader<number>;
export declare function listFromText(text: string): string[];
export declare function listOf<T>(what: string, readItem: FieldReader<T>, bounds?: {
    readonly min?: number | undefined;
}): FieldReader<T[]>;
declare interface LogEntry extends LogFields {
    readonly level: 'info' | 'warn';
    readonly message: string;
}
declare interface LogFields {
    readonly code?: AnyWarningCode | undefined;
    readonly clientId?: string | undefined;
    readonly groupId?: string | undefined;
    readonly namespace?: string | undefined;
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly offset?: string | undefined;
    readonly err?: LoggedError | undefined;
}
declare interface LoggedError {
    readonly name: string;
    readonly message: string;
    readonly code?: string;
    readonly deliveryStatus?: 'not-stored' | 'unknown';
    readonly stack: string;
    readonly cause?: LoggedError;
}
export declare const logger: FieldReader<AnyLogger | undefined>;
export declare const longestTimerMs: number;
export declare function number(byDefault: number, { min, max }?: NumberBounds): FieldReader<number>;
declare interface NumberBounds {
    readonly min?: number | undefined;
    readonly max?: number | undefined;
}
export declare function numberFromText(given: unknown): unknown;
export declare function oneOf<const T extends string>(choices: readonly T[], byDefault: T): FieldReader<T>;
export declare function optional<T>(read: FieldReader<T>): FieldReader<T | undefined>;
declare type OtherCode = InOurBuild<never, string>;
export declare const protocolText: FieldReader<string>;
export declare function readOptions<T>(what: string, given: unknown, readers: FieldReaders<T>): T;
export declare type Resolved<T> = {
    readonly [K in keyof T]-?: Exclude<T[K], undefined>;
};
declare interface Runtime {
    monotonicMs(): number;
    wallClockMs(): number;
    schedule(delayMs: number, callback: () => void): TimerHandle;
    cancel(timer: TimerHandle): void;
    endOfTurn(callback: () => void): void;
    random(): number;
}
export declare const runtime: FieldReader<Runtime>;
export declare const text: FieldReader<string>;
declare type TimerHandle = unknown;
export declare function tlsFromText<T extends object>(given: T): T;
export declare function unquoted(text: string): string;
declare type WarningCode = 'SENDONCE_BATCH_REPEATED' | 'SENDONCE_CALLS_NOT_RECORDED' | 'SENDONCE_CALL_NOT_JSON' | 'SENDONCE_CALL_OVERLAP' | 'SENDONCE_CALL_UNSETTLED' | 'SENDONCE_CAUGHT_ERROR' | 'SENDONCE_CLAIMS_FORGOTTEN' | 'SENDONCE_CLUSTER_CHANGED' | 'SENDONCE_CLUSTER_MISMATCH' | 'SENDONCE_CONSUMER_FROZEN' | 'SENDONCE_CONSUMER_TROUBLE' | 'SENDONCE_CRASH_SEARCH' | 'SENDONCE_DATA_LOSS_SUSPECTED' | 'SENDONCE_DEAD_LETTERS_MATCHED' | 'SENDONCE_DIRECT_SEND' | 'SENDONCE_DRAIN_TIMEOUT' | 'SENDONCE_ESCAPED_WRITE' | 'SENDONCE_EVENT_IN_ROLLBACK' | 'SENDONCE_FAILED_AFTER_DONE' | 'SENDONCE_FATAL' | 'SENDONCE_HANDLER_ABANDONED' | 'SENDONCE_IDLE_TRANSACTION' | 'SENDONCE_IGNORED_OPTION' | 'SENDONCE_INTERNAL_ERROR' | 'SENDONCE_JOINED_POOL_DIFFERS' | 'SENDONCE_KEYS_LOST' | 'SENDONCE_KEYS_NOT_REMOVED' | 'SENDONCE_KEY_RESCHEDULED' | 'SENDONCE_KEY_SHARED' | 'SENDONCE_LATE_LOCK' | 'SENDONCE_LATE_WORK' | 'SENDONCE_LEAVE_FAILED' | 'SENDONCE_LEGACY_KEYS' | 'SENDONCE_LOCK_RELEASED' | 'SENDONCE_LOG_TRUNCATED' | 'SENDONCE_MESSAGES_MISSED' | 'SENDONCE_MESSAGE_NOT_NAMED' | 'SENDONCE_METADATA_LIMIT' | 'SENDONCE_MIGRATION_PENDING' | 'SENDONCE_MISSING_TOPIC' | 'SENDONCE_NAMESPACE_UNCHECKED' | 'SENDONCE_NO_MATCHING_TOPIC' | 'SENDONCE_NUMBER_ROUNDED' | 'SENDONCE_OTEL_API_COPIES' | 'SENDONCE_OUTAGE' | 'SENDONCE_OUTBOX_BACKLOG' | 'SENDONCE_OUTBOX_BLOCKED' | 'SENDONCE_OUTBOX_DATABASE' | 'SENDONCE_OUTBOX_ROW_FAILED' | 'SENDONCE_PADDED_ID' | 'SENDONCE_PARTITIONS_LOST' | 'SENDONCE_PARTITION_BLOCKED' | 'SENDONCE_POSITION_KEY' | 'SENDONCE_PRODUCER_CHURN' | 'SENDONCE_PUT_ASIDE' | 'SENDONCE_REDIS_STALE_CONNECTION' | 'SENDONCE_REPLAY_FOR_ALL' | 'SENDONCE_REPLAY_RISK' | 'SENDONCE_REPLAY_WAITING' | 'SENDONCE_RESOLUTIONS_NOT_KEPT' | 'SENDONCE_RETRIES_UNPROTECTED' | 'SENDONCE_SHARED_GROUP' | 'SENDONCE_SHARED_NAMESPACE' | 'SENDONCE_SHARED_SETTING' | 'SENDONCE_SHARING_STOPPED' | 'SENDONCE_STORE_BEHIND' | 'SENDONCE_STRAY_CHARACTER' | 'SENDONCE_TABLES_PUBLISHED' | 'SENDONCE_THROTTLED' | 'SENDONCE_TLS_FILE' | 'SENDONCE_TLS_SOCKET' | 'SENDONCE_TOPIC_DIFFERS' | 'SENDONCE_TOPIC_MISSING' | 'SENDONCE_TOPIC_NOT_TOLD' | 'SENDONCE_TOPIC_RECREATED' | 'SENDONCE_TOPIC_SETTINGS_UNKNOWN' | 'SENDONCE_TRANSACTIONS_OVERLAP' | 'SENDONCE_UNKNOWN_OPTION' | 'SENDONCE_UNREAD_RETRY_TOPIC' | 'SENDONCE_UNSUPPORTED_TRACER' | 'SENDONCE_UNUSED_TABLES' | 'SENDONCE_VALUE_VARIES' | 'SENDONCE_WAITING_FOR_BROKERS' | 'SENDONCE_WAITING_MESSAGE_DELETED' | 'SENDONCE_WAITS_FOR_ITSELF' | 'SENDONCE_WAITS_FOR_LOCK' | 'SENDONCE_WAIT_EXPIRED' | 'SENDONCE_WEAK_GUARANTEES';
export declare function wholeNumber(byDefault: number | undefined, { min, max }?: NumberBounds): FieldReader<number>;
export declare function withDefault<T>(byDefault: T, read: FieldReader<T>): FieldReader<T>;
export declare function withMethods<T>(...methods: readonly (keyof T & string)[]): FieldReader<T>;
export { }
