export declare class AdaptiveTimeout {
    #private;
    constructor(longestMs?: number);
    get ms(): number;
    get hasTimedOut(): boolean;
    succeeded(afterMs: number): void;
    failed(afterMs: number): void;
    backOff(atLeastMs?: number): void;
}
export declare const afterMicrotasks: (callback: () => void) => void;
export declare function allEnded<T>(promises: readonly T[]): Promise<Awaited<T>[]>;
export declare type AnyErrorCode = ErrorCode | OtherCode;
export declare type AnyLogger = {
    info(message: string): void;
    warn(message: string): void;
} | {
    log(message: string): void;
    warn(message: string): void;
} | ((entry: LogEntry) => void);
export declare type AnyWarningCode = WarningCode | OtherCode;
export declare function backoffMs({ retryBackoffMs, retryBackoffMaxMs }: RetryPolicyOptions, failures: number, random: number): number;
export declare function bigintAsString(_: string, field: unknown): unknown;
declare interface CallerContext<Value> {
    run<T>(value: Value, work: () => T): T;
    getStore(): Value | undefined;
    disable(): void;
}
export declare const captureContext: () => <T>(work: () => T) => T;
export declare function causesOf(thrown: unknown): unknown[];
export declare const channel: (name: string) => {
    readonly hasSubscribers: boolean;
    publish(message: unknown): void;
};
export declare function checkProtocolStrings(fields: Readonly<Record<string, unknown>>): void;
export declare class ConfigError extends SendonceError {
    readonly name = "ConfigError";
    readonly fields: readonly string[];
    constructor(message: string, fields: readonly string[], options?: ErrorOptions);
}
export declare const createCallerContext: <Value>() => CallerContext<Value>;
export declare const defaultRequestTimeoutMs = 30000;
export declare const emitWarning: (message: string, code: AnyWarningCode, detail?: string) => void;
export declare const endOfTurn: (callback: () => void) => void;
export declare type ErrorCode = 'ABORTED' | 'AUTHENTICATION_FAILED' | 'AUTHORIZATION' | 'BATCH_MISSING' | 'BUFFER_FULL' | 'CALL_HTTP' | 'CALL_MISUSED' | 'CALL_RESULT' | 'CALL_TIMEOUT' | 'CALL_WAITING' | 'CLIENT_CLOSED' | 'CLOSED' | 'CLUSTER_CHANGED' | 'CLUSTER_MISMATCH' | 'COMMIT' | 'COMMIT_UNKNOWN' | 'COMPRESSION_FAILED' | 'CONFIG' | 'CONFLICT' | 'CONNECTION_FAILED' | 'CONNECTION_LOST' | 'CONNECTION_REFUSED' | 'CONNECT_TIMEOUT' | 'CONSUMER_CLOSED' | 'CONSUMER_REBALANCED' | 'COORDINATOR_MOVED' | 'COORDINATOR_UNREACHABLE' | 'CRC_MISMATCH' | 'CREDENTIALS_WITHHELD' | 'DECODER_UNAVAILABLE' | 'DECOMPRESSED_TOO_LARGE' | 'DECOMPRESSION_FAILED' | 'DELIVERY' | 'DELIVERY_TIMEOUT' | 'DUPLICATE_REQUEST' | 'ENCODER_UNAVAILABLE' | 'FETCH' | 'GROUP' | 'GROUP_ID_NOT_FOUND' | 'GROUP_TOO_LARGE' | 'HANDLER_CRASHED' | 'HANDLER_SILENT' | 'HELD_KEYS_FULL' | 'INTERNAL' | 'INVALID_COUNT' | 'INVALID_LENGTH' | 'INVALID_RECORD' | 'INVALID_TOPIC' | 'INVALID_VALUE' | 'INVALID_VERDICT' | 'IN_PROGRESS' | 'ISOLATION_LEVEL' | 'LEASE_LOST' | 'MALFORMED_METADATA' | 'MALFORMED_REPLY' | 'MESSAGES_REMOVED' | 'MESSAGE_FAILED' | 'METADATA_FAILED' | 'METADATA_TIMEOUT' | 'MISSING_KEY' | 'NESTED_TRANSACTION' | 'NOT_ASSIGNED' | 'NOT_CONSUMED' | 'NOT_IDLE' | 'NOT_PARKED' | 'NOT_RETURNED' | 'NOT_STARTED' | 'NO_ASSIGNMENT' | 'NO_BROKER' | 'NO_BROKER_REACHABLE' | 'NO_COORDINATOR' | 'NO_LEADER' | 'NO_PRODUCER' | 'NO_PRODUCER_ID' | 'NO_TRANSACTION' | 'OFFSETS_UNKNOWN' | 'OPEN_TRANSACTION' | 'OTHER_GROUP' | 'OTHER_TOPIC' | 'OUTBOX_DATABASE' | 'OUTBOX_FLUSH_TIMEOUT' | 'OUTBOX_NOT_MIGRATED' | 'OUTBOX_NO_TRANSACTION' | 'OUTBOX_RELAY_CLOSED' | 'OUTBOX_ROW_FAILED' | 'OVERTAKEN' | 'PARTITION_BLOCKED' | 'PARTITION_REVOKED' | 'POOL_BUSY' | 'POSTGRES_UNAVAILABLE' | 'PRODUCER_CLOSED' | 'PRODUCER_FENCED' | 'PROTOCOL' | 'RECORD_TOO_LARGE' | 'REFUSED' | 'REQUEST_TIMEOUT' | 'RESULT' | 'REWIND' | 'SEND_BATCH' | 'SHARED_NAMESPACE' | 'SHARING_INTERRUPTED' | 'SKIPPED' | 'SKIP_REFUSED' | 'STANDSTILL' | 'STORE_BEHIND' | 'STORE_CHANGED' | 'STORE_FULL' | 'STORE_SETUP' | 'STORE_UNAVAILABLE' | 'TOPIC_NOT_CREATED' | 'TOPIC_UNKNOWN' | 'TOPIC_UNREADABLE' | 'TRAILING_BYTES' | 'TRANSACTIONS_OVERLAP' | 'TRANSACTIONS_UNSUPPORTED' | 'TRANSACTION_ABORTED' | 'TRANSACTION_CLOSED' | 'TRANSACTION_ENDED' | 'TRANSACTION_MISUSED' | 'TRANSACTION_OPEN' | 'TRANSACTION_TIMEOUT' | 'TRANSPORT' | 'TRANSPORT_CLOSED' | 'TRUNCATED' | 'UI_REFUSED' | 'UNCERTAIN' | 'UNKNOWN_BROKER' | 'UNKNOWN_CODEC' | 'UNKNOWN_EVENT_TYPE' | 'UNKNOWN_PARTITION' | 'UNKNOWN_TOPIC' | 'UNPROCESSABLE' | 'UNREADABLE' | 'UNSAFE_HANDLER' | 'UNSUPPORTED_BROKER' | 'UNSUPPORTED_MAGIC' | 'UNUSABLE_KEY';
export declare function errorTextsOf(thrown: unknown): {
    readonly error: unknown;
    readonly text: string;
}[];
export declare function fieldOf(thrown: unknown, field: 'code'): ThrownCode;
export declare function fieldOf(thrown: unknown, field: PropertyKey): unknown;
export declare type FieldPath = readonly (string | number)[];
export declare const fitsProtocol: (value: string) => boolean;
export declare function groupBy<K, T>(items: Iterable<T>, keyOf: (item: T, index: number) => K): Map<K, T[]>;
export declare function guarded<T>(call: () => T): T | undefined;
export declare function holderOf(root: unknown, path: FieldPath): Record<string | number, unknown>;
export declare function ignoreErrorEvents(pool: object): void;
export declare function inOneLine(text: string, maxCharacters: number): string;
declare type InOurBuild<Ours, Otherwise> = typeof globalThis extends {
    sendonceListedCodesOnly: true;
} ? Ours : Otherwise;
export declare function isEarlierPosition(entry: Position, own: Omit<Position, 'topicId'> & Partial<Position>): boolean;
export declare function isKafkaOutage(error: unknown): error is TransportError;
export declare function isLogger(given: unknown): given is AnyLogger;
export declare function issuesText(issues: readonly unknown[]): string;
export declare const isTopicName: (name: unknown) => name is string;
export declare function itemsOf(part: object): unknown[] | null;
export declare function joinedReasons(reasons: readonly string[], max: number): string;
export declare function log(logger: AnyLogger | undefined, level: LogEntry['level'], message: string, details: LogDetails): void;
export declare interface LogDetails extends Omit<LogFields, 'err' | 'offset'> {
    readonly offset?: bigint | number | undefined;
    readonly err?: unknown;
}
export declare interface LogEntry extends LogFields {
    readonly level: 'info' | 'warn';
    readonly message: string;
}
export declare interface LogFields {
    readonly code?: AnyWarningCode | undefined;
    readonly clientId?: string | undefined;
    readonly groupId?: string | undefined;
    readonly namespace?: string | undefined;
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly offset?: string | undefined;
    readonly err?: LoggedError | undefined;
}
export declare interface LoggedError {
    readonly name: string;
    readonly message: string;
    readonly code?: string;
    readonly deliveryStatus?: 'not-stored' | 'unknown';
    readonly stack: string;
    readonly cause?: LoggedError;
}
export declare function loggedError(thrown: unknown, line: string, depth?: number): LoggedError;
export declare const longestThrottleMs = 300000;
export declare const lossAdvice: string;
export declare function messageOf(thrown: unknown): string;
export declare function namedMessageOf(thrown: unknown): string;
declare type OtherCode = InOurBuild<never, string>;
export declare type OutsideCallers = <T>(work: () => T) => T;
export declare const outsideCallers: OutsideCallers;
export declare function parsePositions(value: string): {
    entries: readonly Position[];
    digest: string | undefined;
};
export declare function parseWithWrittenNumbers(text: string, revive: (written: string) => unknown): unknown;
export declare function pathId(path?: readonly unknown[]): string;
export declare const platformRuntime: Runtime;
declare interface Position {
    readonly topic: string;
    readonly partition: number;
    readonly offset: bigint;
    readonly topicId: string | undefined;
}
export declare const positionsHeader = "sendonce-positions";
export declare function printed(value: unknown): string;
export declare interface ProbeResult {
    readonly value?: unknown;
    readonly issues?: readonly {
        readonly path?: readonly unknown[] | undefined;
    }[] | undefined;
}
export declare type Probing<Result> = Generator<unknown, Result, ProbeResult>;
export declare class ProtocolError extends SendonceError {
    readonly name = "ProtocolError";
    readonly errorCode: number;
    readonly errorName: string;
    constructor(message: string, errorCode: number, options?: ProtocolErrorOptions);
}
declare interface ProtocolErrorOptions extends ErrorOptions {
    readonly retriable?: boolean | undefined;
}
export declare function reasonOf(thrown: unknown, maxCharacters?: number): string;
export declare function reasonsOf(thrown: unknown, redact?: (text: string, error: unknown) => string | Promise<string>): Promise<string[]>;
export declare function recognise(name: string, errorClass: {
    readonly prototype: Error;
}): void;
export declare interface Resolvers<T> {
    promise: Promise<T>;
    resolve: (value: T | PromiseLike<T>) => void;
    reject: (reason?: unknown) => void;
}
export declare interface RetryPolicyOptions {
    readonly retryBackoffMs: number;
    readonly retryBackoffMaxMs: number;
}
export declare class RunningItems<Item> implements Iterable<Item> {
    #private;
    add(item: Item): () => void;
    [Symbol.iterator](): Iterator<Item>;
}
export declare function runProbes<Result>(probing: Probing<Result>, validate: (input: unknown) => ProbeResult | PromiseLike<ProbeResult>, isFatal?: (thrown: unknown) => boolean): Result | Promise<Result>;
export declare interface Runtime {
    monotonicMs(): number;
    wallClockMs(): number;
    schedule(delayMs: number, callback: () => void): TimerHandle;
    cancel(timer: TimerHandle): void;
    endOfTurn(callback: () => void): void;
    random(): number;
}
export declare function runWrapped<T>(wrap: (work: () => void) => unknown, work: () => T): T;
export declare function scheduleLastCall(runtime: Runtime, delayMs: number, callback: () => void): () => void;
export declare class SendonceError extends Error {
    readonly name: string;
    readonly code: AnyErrorCode;
    readonly retriable: boolean;
    constructor(message: string, { code, retriable, ...options }: SendonceErrorOptions);
}
declare interface SendonceErrorOptions extends ErrorOptions {
    readonly code: AnyErrorCode;
    readonly retriable?: boolean | undefined;
}
export declare function sharedByCopies<Value>(name: string, own: Value): Value;
export declare type ThrownCode = InOurBuild<ErrorCode | number | object | null | undefined, unknown>;
export declare type TimerHandle = unknown;
export declare class TransportError extends SendonceError {
    readonly name: string;
    readonly sent: 'no' | 'maybe';
    readonly kind: TransportErrorKind | undefined;
    constructor(message: string, { sent, kind, code, retriable, ...options }: TransportErrorOptions);
}
export declare type TransportErrorKind = 'closed' | 'unreachable';
declare interface TransportErrorOptions extends ErrorOptions {
    readonly sent: 'no' | 'maybe';
    readonly kind?: TransportErrorKind | undefined;
    readonly code?: AnyErrorCode | undefined;
    readonly retriable?: boolean | undefined;
}
export declare function visiblePartOf(given: unknown): unknown;
export declare function visitParts(output: unknown, visit: (part: unknown, path: FieldPath) => void): void;
export declare function walkParts(output: unknown, visit: (part: unknown, path: FieldPath) => void): void;
export declare type WarningCode = 'SENDONCE_BATCH_REPEATED' | 'SENDONCE_CALLS_NOT_RECORDED' | 'SENDONCE_CALL_NOT_JSON' | 'SENDONCE_CALL_OVERLAP' | 'SENDONCE_CALL_UNSETTLED' | 'SENDONCE_CAUGHT_ERROR' | 'SENDONCE_CLAIMS_FORGOTTEN' | 'SENDONCE_CLUSTER_CHANGED' | 'SENDONCE_CLUSTER_MISMATCH' | 'SENDONCE_CONSUMER_FROZEN' | 'SENDONCE_CONSUMER_TROUBLE' | 'SENDONCE_CRASH_SEARCH' | 'SENDONCE_DATA_LOSS_SUSPECTED' | 'SENDONCE_DEAD_LETTERS_MATCHED' | 'SENDONCE_DIRECT_SEND' | 'SENDONCE_DRAIN_TIMEOUT' | 'SENDONCE_ESCAPED_WRITE' | 'SENDONCE_EVENT_IN_ROLLBACK' | 'SENDONCE_FAILED_AFTER_DONE' | 'SENDONCE_FATAL' | 'SENDONCE_HANDLER_ABANDONED' | 'SENDONCE_IDLE_TRANSACTION' | 'SENDONCE_IGNORED_OPTION' | 'SENDONCE_INTERNAL_ERROR' | 'SENDONCE_JOINED_POOL_DIFFERS' | 'SENDONCE_KEYS_LOST' | 'SENDONCE_KEYS_NOT_REMOVED' | 'SENDONCE_KEY_RESCHEDULED' | 'SENDONCE_KEY_SHARED' | 'SENDONCE_LATE_LOCK' | 'SENDONCE_LATE_WORK' | 'SENDONCE_LEAVE_FAILED' | 'SENDONCE_LEGACY_KEYS' | 'SENDONCE_LOCK_RELEASED' | 'SENDONCE_LOG_TRUNCATED' | 'SENDONCE_MESSAGES_MISSED' | 'SENDONCE_MESSAGE_NOT_NAMED' | 'SENDONCE_METADATA_LIMIT' | 'SENDONCE_MIGRATION_PENDING' | 'SENDONCE_MISSING_TOPIC' | 'SENDONCE_NAMESPACE_UNCHECKED' | 'SENDONCE_NO_MATCHING_TOPIC' | 'SENDONCE_NUMBER_ROUNDED' | 'SENDONCE_OTEL_API_COPIES' | 'SENDONCE_OUTAGE' | 'SENDONCE_OUTBOX_BACKLOG' | 'SENDONCE_OUTBOX_BLOCKED' | 'SENDONCE_OUTBOX_DATABASE' | 'SENDONCE_OUTBOX_ROW_FAILED' | 'SENDONCE_PADDED_ID' | 'SENDONCE_PARTITIONS_LOST' | 'SENDONCE_PARTITION_BLOCKED' | 'SENDONCE_POSITION_KEY' | 'SENDONCE_PRODUCER_CHURN' | 'SENDONCE_PUT_ASIDE' | 'SENDONCE_REDIS_STALE_CONNECTION' | 'SENDONCE_REPLAY_FOR_ALL' | 'SENDONCE_REPLAY_RISK' | 'SENDONCE_REPLAY_WAITING' | 'SENDONCE_RESOLUTIONS_NOT_KEPT' | 'SENDONCE_RETRIES_UNPROTECTED' | 'SENDONCE_SHARED_GROUP' | 'SENDONCE_SHARED_NAMESPACE' | 'SENDONCE_SHARED_SETTING' | 'SENDONCE_SHARING_STOPPED' | 'SENDONCE_STORE_BEHIND' | 'SENDONCE_STRAY_CHARACTER' | 'SENDONCE_TABLES_PUBLISHED' | 'SENDONCE_THROTTLED' | 'SENDONCE_TLS_FILE' | 'SENDONCE_TLS_SOCKET' | 'SENDONCE_TOPIC_DIFFERS' | 'SENDONCE_TOPIC_MISSING' | 'SENDONCE_TOPIC_NOT_TOLD' | 'SENDONCE_TOPIC_RECREATED' | 'SENDONCE_TOPIC_SETTINGS_UNKNOWN' | 'SENDONCE_TRANSACTIONS_OVERLAP' | 'SENDONCE_UNKNOWN_OPTION' | 'SENDONCE_UNREAD_RETRY_TOPIC' | 'SENDONCE_UNSUPPORTED_TRACER' | 'SENDONCE_UNUSED_TABLES' | 'SENDONCE_VALUE_VARIES' | 'SENDONCE_WAITING_FOR_BROKERS' | 'SENDONCE_WAITING_MESSAGE_DELETED' | 'SENDONCE_WAITS_FOR_ITSELF' | 'SENDONCE_WAITS_FOR_LOCK' | 'SENDONCE_WAIT_EXPIRED' | 'SENDONCE_WEAK_GUARANTEES';
export declare function watchField(holder: object, name: string | number, value: unknown, onRead: () => void): void;
export declare function within(timeoutMs: number, work: Promise<unknown>, runtime: Runtime): Promise<boolean>;
export declare function withoutCredentials(text: string): string;
export declare function withoutPauses(runtime: Runtime): Runtime;
export declare const withRejectionsHandled: <T>(work: () => T) => T;
export declare function withResolvers<T>(): Resolvers<T>;
export declare function writeLog(logger: AnyLogger, level: LogEntry['level'], line: string, details: LogDetails): unknown;
export { }
